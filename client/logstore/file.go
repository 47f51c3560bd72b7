package logstore

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"time"

	"cube/api"
	"cube/internal/lib/atomicfile"

	"github.com/klauspost/compress/zstd"
)

// Source says whose output a log is.
type Source struct {
	Job     string // the parent, if another job has launched this one
	Child   string `json:",omitempty"` // the launched job
	Created uint64 // the CreateIndex of Child, or else of Job
	Task    string
	Slot    uint32
	ID      string // of the allocation
	Part    string `json:",omitempty"`
	Run     uint64 // see driver.Key.Run
}

func (s *Source) sameRun(o *Source) bool { return s.ID == o.ID && s.Part == o.Part && s.Run == o.Run }

func (s *Source) fileName() string {
	return url.PathEscape(fmt.Sprintf("%s.%s.%d%s", s.ID, s.Part, s.Run, fileSuffix))
}

func (s *Source) instance() string { return api.InstanceName(cmp.Or(s.Child, s.Job), s.Task, s.Slot) }

// span describes the lines of a log.
type span struct {
	First, Last time.Time
	Rotated     time.Time `json:",omitzero"` // lines before this time may be missing
}

// file is the header of a stored log. It never changes.
type file struct {
	Source
	span
	bytes int64
}

func (f *file) charge() int64 { return max(f.bytes, minCharge) }

// A file starts with its header as JSON, padded with spaces, in a frame that zstd skips (RFC 8878, section 3.1.2).
const (
	fileSuffix     = ".zst"
	headerBytes    = 1024
	skippableFrame = 0x184D2A50
	frameStart     = 8         // the magic number and the length
	window         = 512 << 10 // A search needs about twice this much memory for each open file.
)

func readHeader(path string) (*file, error) {
	in, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	header := make([]byte, headerBytes)
	if _, err := io.ReadFull(in, header); err != nil {
		return nil, err
	}
	f := &file{}
	f.bytes, err = in.Seek(0, io.SeekEnd)
	if err != nil {
		return f, err
	}
	return f, json.Unmarshal(header[frameStart:], f)
}

func (f *file) writeHeader(to io.WriterAt) error {
	text, err := json.Marshal(f)
	if err != nil || len(text) > headerBytes-frameStart {
		return cmp.Or(err, errors.New("the instance's name is too long"))
	}
	header := bytes.Repeat([]byte{' '}, headerBytes)
	binary.LittleEndian.PutUint32(header, skippableFrame)
	binary.LittleEndian.PutUint32(header[4:], headerBytes-frameStart)
	copy(header[frameStart:], text)
	_, err = to.WriteAt(header, 0)
	return err
}

// write returns no file for a container that has printed nothing.
func (s *Store) write(ctx context.Context, c Container) (*file, error) {
	log, err := c.open(ctx)
	if log == nil {
		return nil, err
	}
	defer log.Close()
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return nil, err
	}
	f := &file{Source: c.Source}
	return f, atomicfile.Replace(s.pathOf(&c.Source), s.dir, func(out *os.File) error {
		packer, err := zstd.NewWriter(io.NewOffsetWriter(out, headerBytes), zstd.WithEncoderConcurrency(1),
			zstd.WithWindowSize(window), zstd.WithEncoderLevel(zstd.SpeedFastest))
		if err != nil {
			return err
		}
		if _, err := io.Copy(packer, log); err != nil {
			return err
		}
		f.span = log.span
		if err := packer.Close(); err != nil {
			return err
		}
		if err := f.writeHeader(out); err != nil {
			return err
		}
		if err := out.Sync(); err != nil {
			return err
		}
		f.bytes, err = out.Seek(0, io.SeekEnd)
		if err != nil {
			return err
		}
		return os.MkdirAll(s.dirOf(c.Job), 0o700)
	})
}
