// Package filecopy writes and extracts the archives of 'cube task cp'; see api.CopyRequest. Unlike package volumetar,
// it works on all systems and merges into existing directories. Neither the archive nor the files are trusted.
package filecopy

import (
	"archive/tar"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
)

// maxDepth bounds the number of open directories.
const maxDepth = 100

// Opener opens an entry of a directory if it is a regular file or a directory. For a symbolic link, it returns the
// target instead. For anything else, it returns neither, and the entry is left out.
type Opener func(dir *os.File, name string) (f *os.File, link string, err error)

// OpenLocal is an Opener for the user's own files.
func OpenLocal(dir *os.File, name string) (f *os.File, link string, err error) {
	name = filepath.Join(dir.Name(), name)
	info, failure := os.Lstat(name)
	switch {
	case failure != nil:
		err = failure
	case info.Mode()&fs.ModeSymlink != 0:
		link, err = os.Readlink(name)
	case info.IsDir() || info.Mode().IsRegular():
		f, err = os.Open(name)
	}
	return f, filepath.ToSlash(link), err
}

// Name returns the name that a copy of source gets in a directory. "." stands for that directory itself.
func Name(source string) string {
	if name := path.Base(source); name != "/" && name != ".." {
		return name
	}
	return "."
}

// Write writes an archive that holds f under the given name.
func Write(w io.Writer, f *os.File, name string, open Opener) error {
	archive := writer{tar.NewWriter(w), open}
	if err := archive.add(f, name); err != nil {
		return err
	}
	return archive.Close()
}

type writer struct {
	*tar.Writer
	open Opener
}

func (w writer) add(f *os.File, name string) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	h := &tar.Header{Typeflag: tar.TypeDir, Name: name, Mode: int64(info.Mode().Perm()), ModTime: info.ModTime()}
	switch {
	case info.Mode().IsRegular():
		h.Typeflag = tar.TypeReg
		h.Size = info.Size()
	case !info.IsDir():
		return fmt.Errorf("%s is not a regular file or a directory", name)
	case strings.Count(name, "/") > maxDepth:
		return fmt.Errorf("%.80s has more than %d levels of directories", name, maxDepth)
	}
	if err := w.WriteHeader(h); err != nil {
		return err
	}
	if !info.IsDir() {
		_, err = io.CopyN(w, f, h.Size)
		if err == io.EOF {
			return fmt.Errorf("%s became shorter during the copy", name)
		}
		return err
	}
	for {
		next, err := f.Readdirnames(1)
		if err == io.EOF {
			return nil
		}
		if err == nil {
			err = w.addEntry(f, name+"/"+next[0])
		}
		if err != nil {
			return err
		}
	}
}

func (w writer) addEntry(dir *os.File, name string) error {
	f, link, err := w.open(dir, path.Base(name))
	switch {
	case os.IsNotExist(err): // deleted in the meantime
		return nil
	case link != "":
		return w.WriteHeader(&tar.Header{Typeflag: tar.TypeSymlink, Name: name, Linkname: link, Mode: 0o777})
	case f == nil:
		return err
	}
	defer f.Close()
	return w.add(f, name)
}
