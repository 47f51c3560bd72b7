// Package volumetar packs and unpacks the files of a volume, for moves, imports and the trash.
package volumetar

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
	"os"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// A directory is sent as a PAX tar stream enclosed by two global headers. The first holds the total size so that the
// receiver can check the amount and report progress. The second marks the end, because a truncated tar stream
// may look complete. A checksum follows the stream.
//
// Moving a volume deletes the original, so the copy must be exact. The stream contains the directory itself, regular
// files with their holes, directories, links and named pipes, along with their modes, timestamps, owners and extended
// attributes (including ACLs). Only sockets are omitted. Device files cause an error.
//
// moby/go-archive is not used because it logs and skips unreadable files instead of returning an error.
const (
	recordBytes  = "CUBE.bytes" // total size of all files
	recordEnd    = "CUBE.end"
	recordError  = "CUBE.error"  // error that caused the sender to abort
	recordSparse = "CUBE.sparse" // the file has holes
	// recordAttribute is the key prefix for extended attributes. Their values are stored with a leading "=" so that
	// empty values are preserved.
	recordAttribute = "CUBE.xattr."

	maxAttribute = 64 << 10 // Linux size limit for xattr values and name lists
	bufferSize   = 128 << 10
)

// Pack writes the contents of dir to w. dir must not be modified during the call.
func Pack(ctx context.Context, w io.Writer, dir string) error {
	out, sum := bufio.NewWriterSize(w, bufferSize), crc32.NewIEEE()
	p := &packer{ctx: ctx, tar: tar.NewWriter(io.MultiWriter(out, sum))}
	if err := p.pack(dir); err != nil {
		// Try to send the error to the receiver, which would otherwise only see a broken connection.
		if ctx.Err() != nil || p.writeRecord(recordError, err.Error()) != nil {
			return err
		}
	}
	if err := p.tar.Close(); err != nil {
		return err
	}
	_, err := out.Write(sum.Sum(nil))
	return errors.Join(err, out.Flush())
}

func (p *packer) pack(dir string) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	p.root = root
	p.links = map[inode]string{}
	if err := p.walk(p.addSize); err != nil {
		return err
	}
	if err := p.writeRecord(recordBytes, strconv.FormatInt(p.bytes, 10)); err != nil {
		return err
	}
	clear(p.links)
	p.linkBytes = 0
	if err := p.walk(p.writeEntry); err != nil {
		return err
	}
	if err := p.writeRecord(recordEnd, "all"); err != nil {
		return err
	}
	return p.tar.Close()
}

// inode identifies a file independently of its name.
type inode struct{ device, number uint64 }

type packer struct {
	ctx       context.Context
	root      *os.Root
	tar       *tar.Writer
	bytes     int64
	links     map[inode]string // first path seen for each hard-linked file
	linkBytes int              // the memory that links takes
	buffer    [bufferSize]byte
}

func (p *packer) writeRecord(key, value string) error {
	return p.tar.WriteHeader(&tar.Header{Typeflag: tar.TypeXGlobalHeader, PAXRecords: map[string]string{key: value}})
}

// walk calls visit for the root and everything below it, parents first. It does not follow symbolic links.
func (p *packer) walk(visit func(name string, info fs.FileInfo, stat *syscall.Stat_t) error) error {
	return fs.WalkDir(p.root.FS(), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if err := p.ctx.Err(); err != nil {
			return err
		}
		if err := checkPath(name); err != nil {
			return err
		}
		if err := checkRemembered(p.linkBytes); err != nil {
			return err
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}
		stat, ok := info.Sys().(*syscall.Stat_t)
		if !ok {
			return fmt.Errorf("failed to get the owner of %s: not supported by the file system", name)
		}
		return visit(name, info, stat)
	})
}

// firstName returns the path at which a hard-linked file was first seen, or "" if it hasn't been seen before.
func (p *packer) firstName(name string, stat *syscall.Stat_t) string {
	if stat.Nlink < 2 {
		return ""
	}
	key := inode{uint64(stat.Dev), stat.Ino}
	if first, ok := p.links[key]; ok {
		return first
	}
	p.links[key] = name
	p.linkBytes += 48 + len(name) // an estimate of the map entry's size
	return ""
}

func (p *packer) addSize(name string, info fs.FileInfo, stat *syscall.Stat_t) error {
	if info.Mode().IsRegular() && p.firstName(name, stat) == "" {
		p.bytes += info.Size()
	}
	return nil
}

func (p *packer) writeEntry(name string, info fs.FileInfo, stat *syscall.Stat_t) error {
	if info.Mode()&fs.ModeDevice != 0 {
		return fmt.Errorf("cannot copy device file %s", name)
	}
	h := &tar.Header{
		Format: tar.FormatPAX, Name: name, Mode: int64(stat.Mode & 0o7777), ModTime: info.ModTime(),
		Uid: int(stat.Uid), Gid: int(stat.Gid), PAXRecords: map[string]string{},
	}
	hasHoles := stat.Blocks*512 < stat.Size // stat(2) counts blocks of 512 bytes.
	if hasHoles {
		h.PAXRecords[recordSparse] = "yes"
	}
	if err := p.addAttributes(h); err != nil {
		return err
	}
	switch {
	case info.Mode()&fs.ModeNamedPipe != 0:
		h.Typeflag = tar.TypeFifo
	case info.IsDir():
		h.Typeflag, h.Name = tar.TypeDir, name+"/"
	case info.Mode()&fs.ModeSymlink != 0:
		target, err := p.root.Readlink(name)
		if err != nil {
			return err
		}
		h.Typeflag, h.Linkname = tar.TypeSymlink, target
	case !info.Mode().IsRegular():
		return nil
	default:
		if first := p.firstName(name, stat); first != "" {
			h.Typeflag, h.Linkname = tar.TypeLink, first
			break
		}
		h.Typeflag, h.Size = tar.TypeReg, info.Size()
		return p.writeFile(h)
	}
	return p.tar.WriteHeader(h)
}

func (p *packer) writeFile(h *tar.Header) error {
	f, err := p.root.Open(h.Name)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := p.tar.WriteHeader(h); err != nil {
		return err
	}
	n, err := io.CopyBuffer(p.tar, io.LimitReader(f, h.Size), p.buffer[:])
	if err != nil {
		return err
	}
	if n < h.Size {
		return fmt.Errorf("%s was truncated while it was being read", h.Name)
	}
	return p.ctx.Err()
}

// addAttributes adds a file's extended attributes to its header.
func (p *packer) addAttributes(h *tar.Header) error {
	attributes, err := ReadAttributes(p.root.Name() + "/" + h.Name)
	if err != nil {
		return fmt.Errorf("%s: %w", h.Name, err)
	}
	for name, value := range attributes {
		h.PAXRecords[recordAttribute+name] = "=" + string(value)
	}
	return nil
}

// SELinuxLabel is the extended attribute that is never copied, because it depends on the host's policy.
const SELinuxLabel = "security.selinux"

// ReadAttributes returns the extended attributes that a copy of a file gets. It doesn't follow a symbolic link. After
// an error, it returns those that it has read.
func ReadAttributes(file string) (map[string][]byte, error) {
	attributes := map[string][]byte{}
	size, err := unix.Llistxattr(file, nil)
	if size == 0 || errors.Is(err, unix.ENOTSUP) {
		return attributes, nil
	}
	buffer := make([]byte, maxAttribute)
	size, err = unix.Llistxattr(file, buffer)
	if err != nil {
		return attributes, fmt.Errorf("failed to list extended attributes: %w", err)
	}
	for name := range strings.SplitSeq(string(buffer[:size]), "\x00") {
		if name == "" || name == SELinuxLabel {
			continue
		}
		size, err = unix.Lgetxattr(file, name, buffer)
		if err != nil {
			return attributes, fmt.Errorf("failed to read attribute %.80q: %w", name, err)
		}
		attributes[name] = bytes.Clone(buffer[:size])
	}
	return attributes, nil
}
