package migrate

import (
	"archive/tar"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"cube/api/wording"
)

// Limits restricts what Unpack accepts.
type Limits struct {
	Bytes   int64 // total size of all files
	Entries int
}

// Unpacked summarizes the data received by Unpack.
type Unpacked struct {
	Bytes        int64 // total size of all files
	SkippedLinks int   // symbolic links that point outside the directory
}

// errInvalid means that the stream was not created by Pack.
var errInvalid = errors.New("invalid data directory archive")

// Unpack creates dir from a stream written by Pack. dir must not exist.
//
// Unpack does not trust the stream. It only writes below dir, does not follow links, and only accepts files,
// directories and links. It skips symbolic links that point outside dir. Absolute links may point to mountPath, which
// is where dir is mounted in the container. If mountPath is "", all absolute links are skipped. Setuid and setgid bits
// are removed. Owners are preserved if this process runs as root.
//
// Unpack reports progress after every read. After an error, dir may contain incomplete data. On success, all data has
// been synced to disk.
func Unpack(r io.Reader, dir, mountPath string, l Limits, progress func(done, all int64)) (Unpacked, error) {
	u := &unpacker{tar: tar.NewReader(r), mountPath: mountPath, limits: l, progress: progress,
		keepOwners: os.Geteuid() == 0}
	return u.unpack(dir, u.readAll)
}

func (u *unpacker) unpack(dir string, readEntries func() error) (Unpacked, error) {
	if err := os.Mkdir(dir, 0o700); err != nil {
		return Unpacked{}, err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return Unpacked{}, err
	}
	defer root.Close()
	u.root = root
	u.dirs = map[string]*tar.Header{".": nil}
	if err := readEntries(); err != nil {
		return u.Unpacked, err
	}
	return u.Unpacked, u.finish(dir)
}

type unpacker struct {
	Unpacked
	root       *os.Root
	tar        *tar.Reader
	mountPath  string
	limits     Limits
	progress   func(done, all int64)
	total      int64                  // total size in bytes, as announced in the stream's header
	dirs       map[string]*tar.Header // directories created so far; their modes and times are set at the end
	order      []string               // keys of dirs, in creation order
	dirBytes   int                    // the memory that dirs takes
	keepOwners bool
	exact      bool // see UnpackExact
}

func (u *unpacker) readAll() error {
	h, err := u.next()
	if err != nil {
		return unexpectedEnd(err)
	}
	if u.total, err = strconv.ParseInt(h.PAXRecords[recordBytes], 10, 64); err != nil ||
		h.Typeflag != tar.TypeXGlobalHeader || u.total < 0 {
		return errInvalid
	}
	if u.total > u.limits.Bytes {
		return fmt.Errorf("data size %s exceeds the limit of %s", wording.Size(u.total), wording.Size(u.limits.Bytes))
	}
	for n := 0; ; n++ {
		h, err := u.next()
		switch {
		case err != nil:
			return unexpectedEnd(err)
		case h.Typeflag == tar.TypeXGlobalHeader && h.PAXRecords[recordEnd] != "":
			return nil
		case n == u.limits.Entries:
			return fmt.Errorf("the archive contains more than %d files", u.limits.Entries)
		}
		if err := cmp.Or(checkPath(path.Clean(h.Name)), checkRemembered(u.dirBytes)); err != nil {
			return err
		}
		create := u.createEntry
		if u.exact {
			create = u.createExact
		}
		if err := create(h); err != nil {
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

// createEntry extracts a single entry. To avoid writing through a link, it fails if the entry already exists or if its
// parent directory was not created by Unpack.
func (u *unpacker) createEntry(h *tar.Header) error {
	name := path.Clean(h.Name)
	if _, ok := u.dirs[path.Dir(name)]; !ok || !fs.ValidPath(name) || name == "." {
		return fmt.Errorf("%w: invalid name %.80q", errInvalid, h.Name)
	}
	switch h.Typeflag {
	case tar.TypeDir:
		u.rememberDir(name, h)
		return u.root.Mkdir(name, 0o700)
	case tar.TypeReg:
		return u.createFile(name, h)
	case tar.TypeSymlink:
		if !u.exact && !u.staysInside(name, h.Linkname) {
			u.SkippedLinks++
			return nil
		}
		if err := u.root.Symlink(h.Linkname, name); err != nil {
			return err
		}
		return u.setOwner(name, h)
	case tar.TypeLink:
		first := path.Clean(h.Linkname)
		info, err := os.FileInfo(nil), error(nil)
		if fs.ValidPath(first) {
			info, err = u.root.Lstat(first)
		}
		if _, ok := u.dirs[path.Dir(first)]; err != nil || info == nil || !info.Mode().IsRegular() || !ok {
			return fmt.Errorf("%w: hard link %.80q refers to a missing file", errInvalid, h.Name)
		}
		return u.root.Link(first, name)
	}
	return fmt.Errorf("%w: %.80q has unsupported type %q", errInvalid, h.Name, h.Typeflag)
}

func (u *unpacker) rememberDir(name string, h *tar.Header) {
	u.dirs[name] = h
	u.order = append(u.order, name)
	u.dirBytes += 256 + len(h.Name)
	for key, value := range h.PAXRecords {
		u.dirBytes += 32 + len(key) + len(value)
	}
}

func (u *unpacker) createFile(name string, h *tar.Header) error {
	if u.Bytes+h.Size > u.total {
		return fmt.Errorf("%w: the data exceeds its declared size", errInvalid)
	}
	f, err := u.root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	if h.PAXRecords[recordSparse] != "" {
		err = copySparse(f, &countingReader{u}, h.Size)
	} else {
		_, err = io.Copy(f, &countingReader{u})
	}
	if e := f.Close(); err == nil {
		err = e
	}
	if err != nil {
		return unexpectedEnd(err)
	}
	if err := u.setOwner(name, h); err != nil {
		return err
	}
	return u.setModeAndTime(name, h)
}

// countingReader reports progress as it reads the current entry.
type countingReader struct{ u *unpacker }

func (r *countingReader) Read(p []byte) (int, error) {
	n, err := r.u.tar.Read(p)
	r.u.Bytes += int64(n)
	if n > 0 {
		r.u.progress(r.u.Bytes, r.u.total)
	}
	return n, err
}

func (u *unpacker) setOwner(name string, h *tar.Header) error {
	if !u.keepOwners {
		return nil
	}
	return u.root.Lchown(name, h.Uid, h.Gid)
}

func (u *unpacker) setModeAndTime(name string, h *tar.Header) error {
	mode := fs.FileMode(h.Mode).Perm()
	if u.exact {
		mode = h.FileInfo().Mode()
		if err := u.setAttributes(name, h); err != nil {
			return err
		}
	}
	if err := u.root.Chmod(name, mode); err != nil {
		return err
	}
	return u.root.Chtimes(name, time.Now(), h.ModTime)
}

// staysInside reports whether a symbolic link is guaranteed to resolve inside the directory, regardless of the
// directory's other contents. ".." is only allowed at the start of the target. Anywhere else, it could escape the
// directory if the preceding path element is a link.
func (u *unpacker) staysInside(name, target string) bool {
	if path.IsAbs(target) {
		return u.mountPath != "" && path.Clean(target) == target &&
			(target == u.mountPath || strings.HasPrefix(target, u.mountPath+"/"))
	}
	depth := 0
	for d := path.Dir(name); d != "."; d = path.Dir(d) {
		depth++
	}
	descended := false
	for element := range strings.SplitSeq(target, "/") {
		switch {
		case element == "..":
			if depth--; descended || depth < 0 {
				return false
			}
		case element != "" && element != ".":
			descended = true
		}
	}
	return true
}

// finish applies directory ownership, modes and timestamps bottom-up, then syncs the file system.
func (u *unpacker) finish(dir string) error {
	for i := len(u.order) - 1; i >= 0; i-- {
		name := u.order[i]
		if err := u.setOwner(name, u.dirs[name]); err != nil {
			return err
		}
		if err := u.setModeAndTime(name, u.dirs[name]); err != nil {
			return err
		}
	}
	if !u.exact {
		if err := os.Chmod(dir, 0o777); err != nil { // the umask may have removed permissions
			return err
		}
	}
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	return unix.Syncfs(int(f.Fd()))
}
