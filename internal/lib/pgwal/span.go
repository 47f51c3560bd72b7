// Package pgwal completes a base backup of a PostgreSQL database with its label and its write-ahead log, and finds a
// moment in that log.
//
// At its next start, PostgreSQL replays whatever it finds in pg_wal from the label's position on, and only then accepts
// clients. So a restore needs no recovery settings: it ends the log at the right byte. If that is before the end of the
// backup, PostgreSQL refuses to start.
package pgwal

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"
)

// PageSize is the only wal_block_size that is supported, in bytes.
const PageSize = 8192

// LSN is a position in the log, in bytes.
type LSN uint64

// ParseLSN reads the form that String returns.
func ParseLSN(text string) (LSN, error) {
	var high, low uint32
	_, err := fmt.Sscanf(text, "%X/%X", &high, &low)
	return LSN(high)<<32 | LSN(low), err
}

func (l LSN) String() string { return fmt.Sprintf("%X/%X", uint32(l>>32), uint32(l)) }

// Page returns the start of the position's page.
func (l LSN) Page() LSN { return l - l%PageSize }

// Layout says where a volume has a database's log.
type Layout struct {
	Directory   string // the data directory, relative to the volume
	Timeline    uint32
	SegmentSize LSN // a power of two between 1 MiB and 1 GiB
}

// LeftOut returns patterns for the files that a base backup must not have, relative to the data directory. See "Making
// a Base Backup Using the Low Level API" in PostgreSQL's manual.
//
// Without its label, PostgreSQL would take the copy for a crashed database, and might start with corrupt data. Without
// segments it can't, so the files alone are safe in the hands of somebody who doesn't know that.
func LeftOut() []string {
	const segment = "????????????????????????" // The files with the timelines' history stay.
	return []string{"pg_wal/" + segment, "pg_wal/archive_status/*", "pg_replslot/*", "base/pgsql_tmp",
		"postmaster.pid", labelFile, "tablespace_map"}
}

const labelFile = "backup_label"

// Span is what the files of a base backup need to start: its label, and a part of the log. Start is the start of a
// page, and End is not included.
type Span struct {
	Layout
	Label      string
	Start, End LSN
}

// Size returns the length of the log in bytes.
func (s Span) Size() int64 { return int64(s.End - s.Start) }

func (l Layout) logDirectory() string { return path.Join(l.Directory, "pg_wal") }

func (l Layout) segmentFile(at LSN) string {
	return fmt.Sprintf("%s/%08X%08X%08X", l.logDirectory(), l.Timeline, uint32(at>>32),
		uint32(at)/uint32(l.SegmentSize))
}

// addFiles passes the label and each segment to add. The label is first, so that an incomplete result never starts.
func (s Span) addFiles(log io.Reader, add func(name string, size int64, content io.Reader) error) error {
	err := add(path.Join(s.Directory, labelFile), int64(len(s.Label)), strings.NewReader(s.Label))
	for at := s.Start - s.Start%s.SegmentSize; at < s.End && err == nil; at += s.SegmentSize {
		from, to := max(at, s.Start), min(at+s.SegmentSize, s.End)
		part := &io.LimitedReader{R: log, N: int64(to - from)}
		content := io.MultiReader(io.LimitReader(zeros{}, int64(from-at)), part, zeros{})
		err = add(s.segmentFile(at), int64(s.SegmentSize), io.LimitReader(content, int64(s.SegmentSize)))
		if err == nil && part.N > 0 {
			err = io.ErrUnexpectedEOF
		}
	}
	return err
}

type zeros struct{}

func (zeros) Read(p []byte) (int, error) {
	clear(p)
	return len(p), nil
}

var errNoLogDirectory = errors.New("the backup has no directory pg_wal")

// AddToArchive copies the tar archive of a volume, and adds the label and the span's bytes from log.
func (s Span) AddToArchive(w io.Writer, volume, log io.Reader) error {
	out := tar.NewWriter(w)
	d, err := s.copyArchive(out, volume)
	if err != nil {
		return err
	}
	err = s.addFiles(log, func(name string, size int64, content io.Reader) error {
		err := out.WriteHeader(&tar.Header{Name: name, Size: size, Mode: d.Mode & 0o660, Uid: d.Uid, Gid: d.Gid,
			Uname: d.Uname, Gname: d.Gname, ModTime: d.ModTime})
		if err == nil {
			_, err = io.Copy(out, content)
		}
		return err
	})
	if err != nil {
		return err
	}
	return out.Close()
}

// copyArchive returns the header of pg_wal.
func (s Span) copyArchive(out *tar.Writer, volume io.Reader) (directory *tar.Header, _ error) {
	in := tar.NewReader(volume)
	for {
		h, err := in.Next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return nil, err
		}
		if path.Join(".", h.Name) == s.logDirectory() && h.Typeflag == tar.TypeDir {
			directory = h
		}
		if err := out.WriteHeader(h); err != nil {
			return nil, err
		}
		if _, err := io.Copy(out, in); err != nil {
			return nil, err
		}
	}
	// The source reports its failure after the end of the archive.
	if _, err := io.Copy(io.Discard, volume); err != nil {
		return nil, err
	}
	if directory == nil {
		return nil, errNoLogDirectory
	}
	return directory, nil
}
