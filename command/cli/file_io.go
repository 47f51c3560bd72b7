package cli

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"cube/api/textfile"
	"cube/command/project"
	"cube/internal/lib/atomicfile"
)

var errIsDirectory = errors.New("is a directory")

// PlainPathError strips the operation and path from an fs.PathError, because callers already include the path in their
// message.
func PlainPathError(err error) error {
	if p, ok := errors.AsType[*fs.PathError](err); ok {
		return p.Err
	}
	return err
}

// OpenFile opens a file that the user has named. For the files of a project, see submit.Files.
func OpenFile(path string) (io.ReadCloser, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, PlainPathError(err)
	}
	if info.IsDir() {
		return nil, errIsDirectory
	}
	f, err := project.OpenNamed(path)
	return f, PlainPathError(err)
}

// WriteNew writes contents to a new file at path. It fails if the file already exists.
func WriteNew(path string, contents []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if errors.Is(err, fs.ErrExist) {
		return errors.New("the file already exists")
	}
	if err != nil {
		return PlainPathError(err)
	}
	_, err = f.Write(contents)
	return errors.Join(err, f.Close())
}

// ReplaceFile atomically replaces the contents of the file at path, preserving its mode. It follows symbolic links.
func ReplaceFile(path string, contents []byte) error {
	path, err := filepath.EvalSymlinks(path)
	if err != nil {
		return PlainPathError(err)
	}
	info, err := os.Stat(path)
	if err != nil {
		return PlainPathError(err)
	}
	return PlainPathError(atomicfile.Replace(path, filepath.Dir(path), func(f *os.File) error {
		if _, err := f.Write(contents); err != nil {
			return err
		}
		return f.Chmod(info.Mode().Perm())
	}))
}

// SaveFile writes body to path via a temporary file, so that path never contains a partial snapshot. It only replaces
// regular files, since the rename could otherwise clobber special files such as /dev/null.
func SaveFile(path string, body io.Reader) (int64, error) {
	if info, err := os.Stat(path); err == nil {
		if info.IsDir() {
			return 0, errIsDirectory
		}
		if !info.Mode().IsRegular() {
			return 0, errors.New("not a regular file. Use - for standard output")
		}
	}
	// Snapshots contain secrets, so keep the new file's mode 0600.
	var n int64
	err := atomicfile.Replace(path, filepath.Dir(path), func(f *os.File) (err error) {
		n, err = io.Copy(f, body)
		if err != nil {
			return err
		}
		return f.Sync()
	})
	return n, PlainPathError(err)
}

// ReadText reads a text file that the user has named.
func ReadText(path string, limit int) (string, error) {
	f, err := OpenFile(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	text, err := textfile.Read(f, limit)
	return string(text), PlainPathError(err)
}

// IsFile reports whether path is a regular file. It follows symbolic links.
func IsFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

// IsDirectory reports whether path is a directory. It follows symbolic links.
func IsDirectory(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}
