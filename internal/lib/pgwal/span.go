// Package pgwal adds write-ahead log to a copy of a PostgreSQL database, and finds a moment in that log.
//
// A copy of a paused database looks as if it had crashed. At its next start, PostgreSQL replays whatever it finds in
// pg_wal, and only then accepts clients. So a restore needs no recovery settings: it ends the log at the right byte.
package pgwal

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"
)

const (
	// PageSize is the only wal_block_size that is supported, in bytes.
	PageSize = 8192
	// SlotPrefix starts the names of Cube's replication slots. A restored database loses them.
	SlotPrefix = "cube_backup_"
)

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

// Span is a part of a database's log. Start is the start of a page, and End is not included.
type Span struct {
	Layout
	Start, End LSN
}

func (l Layout) logDirectory() string  { return path.Join(l.Directory, "pg_wal") }
func (l Layout) slotDirectory() string { return path.Join(l.Directory, "pg_replslot") }

func (l Layout) segmentFile(at LSN) string {
	return fmt.Sprintf("%s/%08X%08X%08X", l.logDirectory(), l.Timeline, uint32(at>>32),
		uint32(at)/uint32(l.SegmentSize))
}

func (s Span) firstSegment() LSN {
	if s.Start == s.End {
		return s.End
	}
	return s.Start - s.Start%s.SegmentSize
}

// writeSegment writes the segment that starts at a position. Outside the span, it has the bytes of the copy's own file.
func (s Span) writeSegment(w io.Writer, segment LSN, own, log io.Reader) error {
	page, added := make([]byte, PageSize), make([]byte, PageSize)
	for at := segment; at < segment+s.SegmentSize; at += PageSize {
		clear(page)
		if _, err := io.ReadFull(own, page); err != nil && err != io.EOF {
			return fmt.Errorf("failed to read %s: %v", s.segmentFile(segment), err)
		}
		if at >= s.Start && at < s.End {
			added := added[:min(PageSize, s.End-at)]
			if _, err := io.ReadFull(log, added); err == io.EOF {
				return io.ErrUnexpectedEOF
			} else if err != nil {
				return err
			}
			// If the copy's page starts with the log's bytes, keep it: it may have more of the last page than the log.
			// Otherwise, its content is from a recycled segment, so replace all of it.
			if !bytes.HasPrefix(page, added) {
				n := copy(page, added)
				clear(page[n:])
			}
		}
		if _, err := w.Write(page); err != nil {
			return err
		}
	}
	return nil
}

// AddToArchive copies the tar archive of a volume, whose entries are sorted, and adds the span's bytes from log.
func (s Span) AddToArchive(w io.Writer, volume, log io.Reader) error {
	in := tar.NewReader(volume)
	out := &archiveWriter{Span: s, tar: tar.NewWriter(w), log: log, next: s.firstSegment()}
	for {
		h, err := in.Next()
		if err == io.EOF {
			break
		}
		if err == nil {
			err = out.add(h, in)
		}
		if err != nil {
			return err
		}
	}
	// The source reports its failure after the end of the archive.
	_, err := io.Copy(io.Discard, volume)
	for err == nil && out.next < s.End {
		err = out.addSegment(bytes.NewReader(nil))
	}
	if err != nil {
		return err
	}
	return out.tar.Close()
}

type archiveWriter struct {
	Span
	tar       *tar.Writer
	log       io.Reader
	next      LSN         // the first segment that has not been written
	directory *tar.Header // of pg_wal
}

func (a *archiveWriter) add(h *tar.Header, content io.Reader) error {
	name := path.Join(".", h.Name)
	switch {
	case strings.HasPrefix(name, a.slotDirectory()+"/"+SlotPrefix):
		return nil
	case name == a.logDirectory() && h.Typeflag == tar.TypeDir:
		a.directory = h
	}
	for path.Dir(name) == a.logDirectory() && a.next < a.End && a.segmentFile(a.next) <= name {
		if a.segmentFile(a.next) == name {
			return a.addSegment(content)
		}
		if err := a.addSegment(bytes.NewReader(nil)); err != nil {
			return err
		}
	}
	if err := a.tar.WriteHeader(h); err != nil {
		return err
	}
	_, err := io.Copy(a.tar, content)
	return err
}

var errNoLogDirectory = errors.New("the backup has no directory pg_wal")

func (a *archiveWriter) addSegment(own io.Reader) error {
	d, segment := a.directory, a.next
	if d == nil {
		return errNoLogDirectory
	}
	a.next += a.SegmentSize
	err := a.tar.WriteHeader(&tar.Header{Name: a.segmentFile(segment), Size: int64(a.SegmentSize), Mode: d.Mode & 0o660,
		Uid: d.Uid, Gid: d.Gid, Uname: d.Uname, Gname: d.Gname, ModTime: d.ModTime})
	if err != nil {
		return err
	}
	return a.writeSegment(a.tar, segment, own, a.log)
}
