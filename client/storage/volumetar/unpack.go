package volumetar

import (
	"archive/tar"
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"cube/internal/lib/dirtree"
)

// errInvalid means that the stream was not created by Pack.
var errInvalid = errors.New("invalid data directory archive")

// Unpack creates dir from a stream written by Pack. dir must not exist.
//
// Unpack does not trust the stream. It only writes below dir, and preserves symbolic links but never follows them. It
// returns an error if anything, such as a file's owner, cannot be preserved.
//
// Unpack reports progress after every read. After an error, dir may contain incomplete data. On success, all data has
// been synced to disk.
func Unpack(r io.Reader, dir string, progress func(done, all int64)) error {
	in, sum := bufio.NewReaderSize(r, bufferSize), crc32.NewIEEE()
	u := &unpacker{tar: tar.NewReader(io.TeeReader(in, sum)), progress: progress}
	if err := u.unpack(dir, u.readAll); err != nil {
		return err
	}
	if _, err := u.tar.Next(); err != nil && err != io.EOF { // consume the end-of-archive marker
		return unexpectedEnd(err)
	}
	want := make([]byte, sum.Size())
	if _, err := io.ReadFull(in, want); err != nil {
		return unexpectedEnd(err)
	}
	if !bytes.Equal(want, sum.Sum(nil)) {
		return errors.New("the data was corrupted in transit: checksum mismatch")
	}
	return nil
}

func (u *unpacker) unpack(dir string, readEntries func() error) error {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	u.root = root
	u.dirs = map[string]*tar.Header{".": nil}
	if err := readEntries(); err != nil {
		return err
	}
	return u.finish(dir)
}

type unpacker struct {
	root     *os.Root
	tar      *tar.Reader
	done     int64 // bytes read so far
	progress func(done, all int64)
	total    int64                  // total size in bytes, as announced in the stream's header
	dirs     map[string]*tar.Header // directories created so far; their modes and times are set at the end
	order    []string               // keys of dirs, in creation order
	dirBytes int                    // the memory that dirs takes
	buffer   [bufferSize]byte
}

func (u *unpacker) readAll() error {
	h, err := u.next()
	if err != nil {
		return unexpectedEnd(err)
	}
	u.total, err = strconv.ParseInt(h.PAXRecords[recordBytes], 10, 64)
	hasTotal := err == nil && u.total >= 0
	if h.Typeflag != tar.TypeXGlobalHeader || !hasTotal {
		return errInvalid
	}
	for {
		h, err := u.next()
		switch {
		case err != nil:
			return unexpectedEnd(err)
		case h.Typeflag == tar.TypeXGlobalHeader && h.PAXRecords[recordEnd] != "":
			return nil
		}
		if err := checkPath(path.Clean(h.Name)); err != nil {
			return err
		}
		if err := checkRemembered(u.dirBytes); err != nil {
			return err
		}
		if err := u.createEntry(h); err != nil {
			return err
		}
	}
}

// next returns the next tar header. If the sender sent an error instead of a header, that error is returned.
func (u *unpacker) next() (*tar.Header, error) {
	h, err := u.tar.Next()
	if err == nil && h.PAXRecords[recordError] != "" {
		return nil, fmt.Errorf("the source node failed to read the data: %.300s", h.PAXRecords[recordError])
	}
	return h, err
}

// unexpectedEnd reports an EOF as an interrupted transfer, wrapping io.ErrUnexpectedEOF.
func unexpectedEnd(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return fmt.Errorf("the transfer was interrupted: %w", io.ErrUnexpectedEOF)
	}
	return err
}

// hasRegularFile reports whether name is a regular file in a directory that Unpack has created.
func (u *unpacker) hasRegularFile(name string) bool {
	if !fs.ValidPath(name) {
		return false
	}
	info, err := u.root.Lstat(name)
	if err != nil {
		return false
	}
	_, parentUnpacked := u.dirs[path.Dir(name)]
	return info.Mode().IsRegular() && parentUnpacked
}

// createEntry extracts a single entry. To avoid writing through a link, it fails if the entry already exists or if its
// parent directory was not created by Unpack.
func (u *unpacker) createEntry(h *tar.Header) error {
	name := path.Clean(h.Name)
	if name == "." && h.Typeflag == tar.TypeDir {
		u.rememberDir(name, h)
		return nil
	}
	_, parentUnpacked := u.dirs[path.Dir(name)]
	belowRoot := fs.ValidPath(name) && name != "."
	if !parentUnpacked || !belowRoot {
		return fmt.Errorf("%w: invalid name %.80q", errInvalid, h.Name)
	}
	switch h.Typeflag {
	case tar.TypeDir:
		u.rememberDir(name, h)
		return u.root.Mkdir(name, 0o700)
	case tar.TypeReg:
		return u.createFile(name, h)
	case tar.TypeFifo:
		return u.createPipe(name, h)
	case tar.TypeSymlink:
		if err := u.root.Symlink(h.Linkname, name); err != nil {
			return err
		}
		return u.setOwner(name, h)
	case tar.TypeLink:
		first := path.Clean(h.Linkname)
		if !u.hasRegularFile(first) {
			return fmt.Errorf("%w: hard link %.80q refers to a missing file", errInvalid, h.Name)
		}
		return u.root.Link(first, name)
	}
	return fmt.Errorf("%w: %.80q has unsupported type %q", errInvalid, h.Name, h.Typeflag)
}

func (u *unpacker) rememberDir(name string, h *tar.Header) {
	u.dirs[name] = h
	u.order = append(u.order, name)
	u.dirBytes += 256 + len(h.Name) // The numbers are estimates of the fixed sizes.
	for key, value := range h.PAXRecords {
		u.dirBytes += 32 + len(key) + len(value)
	}
}

func (u *unpacker) createPipe(name string, h *tar.Header) error {
	if err := unix.Mkfifo(filepath.Join(u.root.Name(), name), 0o600); err != nil {
		return fmt.Errorf("failed to create %s: %w", name, err)
	}
	if err := u.setOwner(name, h); err != nil {
		return err
	}
	return u.setModeAndTime(name, h)
}

func (u *unpacker) createFile(name string, h *tar.Header) error {
	if u.done+h.Size > u.total {
		return fmt.Errorf("%w: the data exceeds its declared size", errInvalid)
	}
	f, err := u.root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	if err := errors.Join(u.fill(f, name, h), f.Close()); err != nil {
		return err
	}
	return u.root.Chtimes(name, time.Now(), h.ModTime)
}

// fill gives a new file its content, owner, attributes and mode. With many files, looking up the path for each of these
// would take longer than the writing.
func (u *unpacker) fill(f *os.File, name string, h *tar.Header) (err error) {
	if h.PAXRecords[recordSparse] != "" {
		err = copySparse(f, &countingReader{u}, h.Size)
	} else {
		_, err = io.CopyBuffer(struct{ io.Writer }{f}, &countingReader{u}, u.buffer[:]) // ReadFrom allocates a buffer.
	}
	if err != nil {
		return unexpectedEnd(err)
	}
	if err := f.Chown(h.Uid, h.Gid); err != nil {
		return err
	}
	if err := u.setAttributes(name, h); err != nil {
		return err
	}
	return f.Chmod(h.FileInfo().Mode())
}

// copySparse copies r to f, turning all-zero blocks into holes.
func copySparse(f *os.File, r io.Reader, size int64) error {
	var block, zeros [4096]byte
	for at := int64(0); at < size; at += int64(len(block)) {
		n, err := io.ReadFull(r, block[:min(size-at, int64(len(block)))])
		if err == nil && !bytes.Equal(block[:n], zeros[:n]) {
			_, err = f.WriteAt(block[:n], at)
		}
		if err != nil {
			return err
		}
	}
	return f.Truncate(size)
}

// countingReader reports progress as it reads the current entry.
type countingReader struct{ u *unpacker }

func (r *countingReader) Read(p []byte) (int, error) {
	n, err := r.u.tar.Read(p)
	r.u.done += int64(n)
	if n > 0 {
		r.u.progress(r.u.done, r.u.total)
	}
	return n, err
}

func (u *unpacker) setOwner(name string, h *tar.Header) error {
	return u.root.Lchown(name, h.Uid, h.Gid)
}

func (u *unpacker) setModeAndTime(name string, h *tar.Header) error {
	if err := u.setAttributes(name, h); err != nil {
		return err
	}
	if err := u.root.Chmod(name, h.FileInfo().Mode()); err != nil {
		return err
	}
	return u.root.Chtimes(name, time.Now(), h.ModTime)
}

func (u *unpacker) setAttributes(name string, h *tar.Header) error {
	for key, value := range h.PAXRecords {
		if attribute, ok := strings.CutPrefix(key, recordAttribute); ok {
			data := []byte(strings.TrimPrefix(value, "="))
			if err := unix.Lsetxattr(filepath.Join(u.root.Name(), name), attribute, data, 0); err != nil {
				return fmt.Errorf("failed to set attribute %s on %s: %w", attribute, name, err)
			}
		}
	}
	return nil
}

// finish applies directory ownership, modes and timestamps bottom-up, then syncs the file system.
func (u *unpacker) finish(dir string) error {
	for _, name := range slices.Backward(u.order) {
		if err := u.setOwner(name, u.dirs[name]); err != nil {
			return err
		}
		if err := u.setModeAndTime(name, u.dirs[name]); err != nil {
			return err
		}
	}
	return dirtree.Flush(dir)
}
