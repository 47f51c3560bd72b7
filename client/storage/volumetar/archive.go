package volumetar

import (
	"archive/tar"
	"bufio"
	"cmp"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path"
	"strings"
	"syscall"
)

const (
	// sparseFrom is the size from which a file of an Archive may be a sparse one that has lost its holes on the way.
	sparseFrom = 64 << 20
	// maxPadding limits what may follow an archive's last entry.
	maxPadding = 1 << 20
)

// Archive is a user's upload; see api.Volumes.UploadVolume. The checksum of gzip proves that it is complete.
type Archive struct {
	Root *tar.Header // the directory itself

	stream io.Reader
	tar    *tar.Reader
}

// OpenArchive reads the first entry.
func OpenArchive(r io.Reader) (*Archive, error) {
	stream, err := gzip.NewReader(bufio.NewReaderSize(r, bufferSize))
	if err != nil {
		return nil, unexpectedEnd(err)
	}
	a := &Archive{stream: stream, tar: tar.NewReader(stream)}
	a.Root, err = a.tar.Next()
	if err != nil {
		return nil, unexpectedEnd(err)
	}
	if a.Root.Typeflag != tar.TypeDir || path.Clean(a.Root.Name) != "." {
		return nil, fmt.Errorf(`%w: the first entry must be the directory "."`, errInvalid)
	}
	return a, nil
}

// Unpack is like the function Unpack, but leaves out what could grant privileges on the node: extended attributes, and
// the setuid and setgid bits of files. The caller applies Root.
func (a *Archive) Unpack(dir string) error {
	u := &unpacker{tar: a.tar, progress: func(_, _ int64) {}, total: math.MaxInt64}
	err := u.unpack(dir, func() error { return a.readAll(u) })
	if errors.Is(err, syscall.EPERM) && os.Geteuid() != 0 {
		return fmt.Errorf("the agent must run as root to keep the files' owners: %w", err)
	}
	return err
}

func (a *Archive) readAll(u *unpacker) error {
	for {
		h, err := a.tar.Next()
		if err == io.EOF {
			return a.checkEnd()
		}
		if err != nil {
			return unexpectedEnd(err)
		}
		if err := checkPath(h.Name); err != nil {
			return err
		}
		if err := checkRemembered(u.dirBytes); err != nil {
			return err
		}
		kept := &tar.Header{Typeflag: h.Typeflag, Name: path.Clean(h.Name), Size: h.Size, Mode: h.Mode & 0o7777,
			Uid: h.Uid, Gid: h.Gid, ModTime: h.ModTime}
		kept.Name = strings.Clone(kept.Name) // Otherwise, a directory would keep its whole PAX header in memory.
		if h.Typeflag != tar.TypeDir {
			kept.Mode &^= syscall.S_ISUID | syscall.S_ISGID
			kept.Linkname = h.Linkname
		}
		if h.Size >= sparseFrom {
			kept.PAXRecords = map[string]string{recordSparse: "yes"}
		}
		if err := u.createEntry(kept); err != nil {
			return err
		}
	}
}

// checkEnd reads up to the checksum.
func (a *Archive) checkEnd() error {
	if _, err := io.CopyN(io.Discard, a.stream, maxPadding); err != io.EOF {
		return cmp.Or(unexpectedEnd(err), errInvalid)
	}
	return nil
}
