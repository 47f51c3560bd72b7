package migrate

import (
	"archive/tar"
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"math"
	"os"
	"path"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// Moving a volume deletes the original, so the copy must be exact. An exact stream extends the Pack format with the
// root directory itself, all mode bits, extended attributes (including ACLs), named pipes and holes in sparse files.
// The stream is followed by a checksum. Only sockets are omitted. Device files cause an error.
const (
	recordError  = "CUBE.error"  // error that caused the sender to abort
	recordSparse = "CUBE.sparse" // the file has holes
	// recordAttribute is the key prefix for extended attributes. Their values are stored with a leading "=" so that
	// empty values are preserved.
	recordAttribute = "CUBE.xattr."

	maxAttribute = 64 << 10 // Linux size limit for xattr values and name lists
	bufferSize   = 128 << 10
)

// PackExact is like Pack, but writes an exact stream.
func PackExact(ctx context.Context, w io.Writer, dir string) error {
	out, sum := bufio.NewWriterSize(w, bufferSize), crc32.NewIEEE()
	p := &packer{ctx: ctx, tar: tar.NewWriter(io.MultiWriter(out, sum)), exact: true}
	// Try to send the error to the receiver, which would otherwise only see a broken connection.
	if err := p.pack(dir); err != nil && (ctx.Err() != nil || p.writeRecord(recordError, err.Error()) != nil) {
		return err
	}
	if err := p.tar.Close(); err != nil {
		return err
	}
	_, err := out.Write(sum.Sum(nil))
	return errors.Join(err, out.Flush())
}

// UnpackExact is like Unpack, but reads a stream written by PackExact. It preserves all symbolic links but never
// follows them. It returns an error if anything, such as file ownership, cannot be preserved.
func UnpackExact(r io.Reader, dir string, progress func(done, all int64)) error {
	in, sum := bufio.NewReaderSize(r, bufferSize), crc32.NewIEEE()
	u := &unpacker{tar: tar.NewReader(io.TeeReader(in, sum)), progress: progress, keepOwners: true, exact: true,
		limits: Limits{Bytes: math.MaxInt64, Entries: math.MaxInt}}
	if _, err := u.unpack(dir, u.readAll); err != nil {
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

// addExact populates h with the extra metadata carried by exact streams.
func (p *packer) addExact(h *tar.Header, info fs.FileInfo, stat *syscall.Stat_t) error {
	if info.Mode()&fs.ModeDevice != 0 {
		return fmt.Errorf("cannot copy device file %s", h.Name)
	}
	h.Mode = int64(stat.Mode & 0o7777)
	h.PAXRecords = map[string]string{}
	if stat.Blocks*512 < stat.Size {
		h.PAXRecords[recordSparse] = "yes"
	}
	file := p.root.Name() + "/" + h.Name
	size, err := unix.Llistxattr(file, nil)
	if size == 0 || errors.Is(err, unix.ENOTSUP) {
		return nil
	}
	buffer := make([]byte, maxAttribute)
	if size, err = unix.Llistxattr(file, buffer); err != nil {
		return fmt.Errorf("failed to list extended attributes on %s: %w", h.Name, err)
	}
	for name := range strings.SplitSeq(string(buffer[:size]), "\x00") {
		if name == "" || name == "security.selinux" {
			// Don't copy SELinux labels, since they depend on the host's policy.
			continue
		}
		if size, err = unix.Lgetxattr(file, name, buffer); err != nil {
			return fmt.Errorf("failed to read attribute %s on %s: %w", name, h.Name, err)
		}
		h.PAXRecords[recordAttribute+name] = "=" + string(buffer[:size])
	}
	return nil
}

// createExact is like createEntry, but also accepts the directory itself and named pipes.
func (u *unpacker) createExact(h *tar.Header) error {
	name := path.Clean(h.Name)
	_, inside := u.dirs[path.Dir(name)]
	switch {
	case name == "." && h.Typeflag == tar.TypeDir:
		u.rememberDir(name, h)
		return nil
	case h.Typeflag != tar.TypeFifo || !inside || !fs.ValidPath(name):
		return u.createEntry(h)
	}
	if err := unix.Mkfifo(filepath.Join(u.root.Name(), name), 0o600); err != nil {
		return fmt.Errorf("failed to create %s: %w", name, err)
	}
	if err := u.setOwner(name, h); err != nil {
		return err
	}
	return u.setModeAndTime(name, h)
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
