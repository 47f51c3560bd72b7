package filecopy

import (
	"archive/tar"
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"
)

// Destination says where an archive goes.
type Destination struct {
	// Path has forward slashes. If it is a directory, the copy goes into it. Otherwise, the copy gets this name.
	Path string
	// Name is the copy's name in a directory. If it is empty, the archive chooses.
	Name    string
	OpenDir func(path string) (*os.Root, error)
	// Created is called for each new entry while it is still empty, and can refuse it. It may be nil.
	Created func(dir *os.Root, temporary, name string) error
	// CheckName is called with the name that an entry is going to take or replace, and can refuse it. It may be nil.
	CheckName func(dir *os.Root, name string) error
}

// Extract unpacks an archive. It only writes to the copy and below it, whatever names and links the archive has. A file
// is replaced once it is complete. Devices, owners and the setuid bit are dropped.
func (d Destination) Extract(r io.Reader) error {
	archive := tar.NewReader(r)
	top, err := archive.Next()
	if err != nil {
		return fmt.Errorf("failed to read the archive: %w", err)
	}
	isDir := top.Typeflag == tar.TypeDir
	if !isDir && top.Typeflag != tar.TypeReg {
		return errors.New("the source is not a regular file or a directory")
	}
	name := cmp.Or(d.Name, Name(top.Name))
	parent, err := d.OpenDir(d.Path)
	// If Path is not an existing directory, it names the copy. A file can't take a name that ends with a slash.
	mayNameCopy := isDir || !strings.HasSuffix(d.Path, "/")
	if err != nil && mayNameCopy {
		name = path.Base(d.Path)
		parent, err = d.OpenDir(path.Dir(path.Clean(d.Path)) + "/")
	}
	if err != nil {
		return err
	}
	defer parent.Close()
	if err := d.create(parent, name, top, archive); err != nil || !isDir {
		return describe(name, err)
	}
	root, err := openDir(parent, name)
	if err != nil {
		return err
	}
	defer root.Close()
	return d.extractBelow(root, strings.TrimSuffix(top.Name, "/")+"/", archive)
}

func (d Destination) extractBelow(root *os.Root, prefix string, archive *tar.Reader) error {
	for {
		h, err := archive.Next()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return fmt.Errorf("failed to read the archive: %w", err)
		}
		name, below := strings.CutPrefix(strings.TrimSuffix(h.Name, "/"), prefix)
		if !below || strings.Count(name, "/") > maxDepth {
			return fmt.Errorf("the archive has an unexpected entry, %.80q", h.Name)
		}
		if h.Typeflag == tar.TypeLink && d.Created == nil { // Only tar writes these.
			_ = root.Remove(name) // usually missing
			err = root.Link(strings.TrimPrefix(h.Linkname, prefix), name)
		} else {
			err = d.create(root, name, h, archive)
		}
		if err != nil {
			return describe(name, err)
		}
	}
}

// openDir appends "/." because OpenRoot would open a pipe or a device before it notices that it is no directory.
func openDir(root *os.Root, name string) (*os.Root, error) { return root.OpenRoot(name + "/.") }

// describe replaces the temporary name in an error.
func describe(name string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("cannot write %.200q: %w", name, cmp.Or(errors.Unwrap(err), err))
}

// create never opens an existing file, which could be a device or have another name elsewhere.
func (d Destination) create(root *os.Root, name string, h *tar.Header, content io.Reader) error {
	dir, err := openDir(root, path.Dir(name))
	if err != nil {
		return err
	}
	defer dir.Close()
	name = path.Base(name)
	mode := fs.FileMode(h.Mode).Perm()
	temporary := ".cube-" + rand.Text()
	var file *os.File
	switch h.Typeflag {
	case tar.TypeDir:
		if info, err := dir.Stat(name); err == nil && info.IsDir() {
			return nil
		}
		err = dir.Mkdir(temporary, mode|0o700)
	case tar.TypeSymlink:
		err = dir.Symlink(h.Linkname, temporary)
	case tar.TypeReg:
		file, err = dir.OpenFile(temporary, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	default:
		return nil
	}
	defer dir.Remove(temporary)
	if err == nil && d.CheckName != nil {
		err = d.CheckName(dir, name)
	}
	if err == nil && d.Created != nil {
		err = d.Created(dir, temporary, name)
	}
	if file != nil {
		if err == nil {
			_, err = io.Copy(file, content)
		}
		closeErr := file.Close()
		if err := cmp.Or(err, closeErr); err != nil {
			return err
		}
		err = dir.Chtimes(temporary, h.ModTime, h.ModTime)
	}
	if err != nil {
		return err
	}
	return dir.Rename(temporary, name)
}
