package pgwal

import (
	"bufio"
	"bytes"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"
	"syscall"
)

// AddToDirectory adds the span's bytes from log to the files of a volume, which nothing else may use meanwhile. It
// doesn't trust those files, and doesn't sync. If log is too short, it returns io.ErrUnexpectedEOF.
func (s Span) AddToDirectory(volume string, log io.Reader) error {
	root, err := os.OpenRoot(volume)
	if err != nil {
		return err
	}
	defer root.Close()
	directory, err := root.Lstat(s.logDirectory())
	if err != nil || !directory.IsDir() {
		return errNoLogDirectory
	}
	for at := s.firstSegment(); at < s.End; at += s.SegmentSize {
		if err := s.replaceSegment(root, at, directory, log); err != nil {
			return err
		}
	}
	if info, err := root.Lstat(s.slotDirectory()); err != nil || !info.IsDir() {
		return err
	}
	slots, err := fs.ReadDir(root.FS(), s.slotDirectory())
	if err != nil {
		return err
	}
	for _, slot := range slots {
		if strings.HasPrefix(slot.Name(), SlotPrefix) {
			if err := root.RemoveAll(path.Join(s.slotDirectory(), slot.Name())); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s Span) replaceSegment(root *os.Root, at LSN, directory fs.FileInfo, log io.Reader) error {
	const buffer = 256 << 10
	name, own := s.segmentFile(at), io.Reader(bytes.NewReader(nil))
	if info, err := root.Lstat(name); err == nil && info.Mode().IsRegular() {
		old, err := root.Open(name)
		if err != nil {
			return err
		}
		defer old.Close()
		own = bufio.NewReaderSize(old, buffer)
	}
	if err := root.RemoveAll(name); err != nil {
		return err
	}
	f, err := root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, directory.Mode()&0o660)
	if err != nil {
		return err
	}
	defer f.Close()
	out, owner := bufio.NewWriterSize(f, buffer), directory.Sys().(*syscall.Stat_t)
	if err := s.writeSegment(out, at, own, log); err != nil {
		return err
	}
	if err := out.Flush(); err != nil {
		return err
	}
	if err := f.Chown(int(owner.Uid), int(owner.Gid)); err != nil {
		return err
	}
	return f.Close()
}
