package pgwal

import (
	"io"
	"os"
	"syscall"
)

// AddToDirectory adds the label and the span's bytes from log to the files of a volume, which nothing else may use
// meanwhile. It doesn't trust those files, and doesn't sync. If log is too short, it returns io.ErrUnexpectedEOF.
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
	owner := directory.Sys().(*syscall.Stat_t)
	return s.addFiles(log, func(name string, _ int64, content io.Reader) error {
		if err := root.RemoveAll(name); err != nil {
			return err
		}
		f, err := root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, directory.Mode()&0o660)
		if err != nil {
			return err
		}
		defer f.Close()
		if _, err := io.Copy(f, content); err != nil {
			return err
		}
		if err := f.Chown(int(owner.Uid), int(owner.Gid)); err != nil {
			return err
		}
		return f.Close()
	})
}
