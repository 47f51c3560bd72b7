package logstore

import (
	"bytes"
	"cmp"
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

// runID identifies one run of a container.
type runID struct {
	allocation, part string
	run              uint64
}

func (s *Source) runID() runID { return runID{s.ID, s.Part, s.Run} }

func (s *Source) instance() string { return api.InstanceName(cmp.Or(s.Child, s.Job), s.Task, s.Slot) }

// span describes the lines of a log.
type span struct {
	First, Last time.Time
	// Rotation may have deleted lines between these times. GapStart is zero at the start of the log.
	GapStart, GapEnd time.Time `json:",omitzero"`
}

func (s *span) include(at time.Time) {
	s.First = api.Earliest(s.First, at)
	if at.After(s.Last) {
		s.Last = at
	}
}

// file is the header of one piece of a run's log. It never changes.
type file struct {
	Source
	span
	Number  int64 // orders a run's files
	Trailer int64 `json:",omitempty"` // the offset of the position at which the next file begins
	bytes   int64
}

func (f *file) name() string {
	return url.PathEscape(fmt.Sprintf("%s.%s.%d.%d%s", f.ID, f.Part, f.Run, f.Number, fileSuffix))
}

// endsRun reports whether no lines follow the file, which may be nil.
func (f *file) endsRun() bool { return f != nil && f.Trailer == 0 }

func (f *file) charge() int64 { return max(f.bytes, minCharge) }

// A file starts with its header as JSON, padded with spaces, in a frame that zstd skips (RFC 8878, section 3.1.2).
// Unless it ends its run, it has a position in another such frame at its end. One rename saves both lines and position.
const (
	fileSuffix     = ".zst"
	fileBytes      = 16 << 20 // before compression; more than a driver's file holds by default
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
	padding := bytes.Repeat([]byte{' '}, headerBytes-frameStart-len(text))
	_, err = to.WriteAt(skippable(append(text, padding...)), 0)
	return err
}

func skippable(content []byte) []byte {
	frame := binary.LittleEndian.AppendUint32(nil, skippableFrame)
	frame = binary.LittleEndian.AppendUint32(frame, uint32(len(content)))
	return append(frame, content...)
}

// positionAfter returns where a file has ended. If f is nil, that is the start of the log.
func (s *Store) positionAfter(f *file) (p position) {
	if f == nil {
		return p
	}
	in, err := os.Open(s.pathOf(f))
	if err == nil {
		defer in.Close()
		trailer := io.NewSectionReader(in, f.Trailer+frameStart, f.bytes)
		err = json.NewDecoder(trailer).Decode(&p)
	}
	if err != nil { // No record has this position, so the reader goes by time and reports a gap.
		return position{Record: recordID{Time: -1}, Count: 1, Latest: f.Last}
	}
	return p
}

// write saves the log's next lines in the file that follows previous, which may be nil.
func (s *Store) write(from Source, log *lineReader, previous *file) (*file, error) {
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return nil, err
	}
	// The clock keeps a deleted file's name from being used again.
	f := &file{Source: from, Number: time.Now().UnixMilli()}
	if previous != nil {
		f.Number = max(f.Number, previous.Number+1)
	}
	return f, atomicfile.Replace(s.pathOf(f), s.dir, func(out *os.File) error {
		if err := f.writeLines(out, log); err != nil {
			return err
		}
		if err := f.writeHeader(out); err != nil {
			return err
		}
		if err := out.Sync(); err != nil {
			return err
		}
		return os.MkdirAll(s.dirOf(f.Job), 0o700)
	})
}

// writeLines writes all that follows the header, and completes f.
func (f *file) writeLines(out *os.File, log *lineReader) error {
	if _, err := out.Seek(headerBytes, io.SeekStart); err != nil {
		return err
	}
	packer, err := zstd.NewWriter(out, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(window),
		zstd.WithEncoderLevel(zstd.SpeedFastest))
	if err != nil {
		return err
	}
	log.room = fileBytes
	if _, err := io.Copy(packer, log); err != nil {
		return err
	}
	if err := packer.Close(); err != nil {
		return err
	}
	if log.Last.IsZero() { // The file only says that the run has ended.
		log.include(log.at.Latest)
	}
	f.span = log.span
	log.span = span{}
	f.bytes, err = out.Seek(0, io.SeekCurrent)
	if err != nil {
		return err
	}
	if log.toEnd && log.err == io.EOF {
		return nil // The run's last file has no trailer.
	}
	text, err := json.Marshal(log.at)
	if err != nil {
		return err
	}
	f.Trailer = f.bytes
	f.bytes += int64(frameStart + len(text))
	_, err = out.Write(skippable(text))
	return err
}
