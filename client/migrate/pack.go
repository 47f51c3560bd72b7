package migrate

import (
	"archive/tar"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strconv"
	"syscall"
)

// A directory is sent as a PAX tar stream enclosed by two global headers. The first holds the total size so that the
// receiver can reject the transfer early and report progress. The second marks the end, because a truncated tar stream
// may look complete. The stream contains regular files, directories, symbolic links and hard links, along with their
// modes, timestamps and ownership. It omits sockets, pipes and devices, which are useless without the program that
// created them.
//
// moby/go-archive is not used because it logs and skips unreadable files instead of returning an error.
const (
	recordBytes = "CUBE.bytes" // total size of all files
	recordEnd   = "CUBE.end"
)

// Pack writes the contents of dir to w. dir must not be modified during the call.
func Pack(ctx context.Context, w io.Writer, dir string) error {
	return (&packer{ctx: ctx, tar: tar.NewWriter(w)}).pack(dir)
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
	exact     bool             // see PackExact
}

func (p *packer) writeRecord(key, value string) error {
	return p.tar.WriteHeader(&tar.Header{Typeflag: tar.TypeXGlobalHeader, PAXRecords: map[string]string{key: value}})
}

// walk calls visit for each file and directory below the root, parents first. It does not follow symbolic links.
func (p *packer) walk(visit func(name string, info fs.FileInfo, stat *syscall.Stat_t) error) error {
	return fs.WalkDir(p.root.FS(), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil {
			err = cmp.Or(p.ctx.Err(), checkPath(name), checkRemembered(p.linkBytes))
		}
		if err != nil || name == "." && !p.exact {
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
	p.linkBytes += 48 + len(name)
	return ""
}

func (p *packer) addSize(name string, info fs.FileInfo, stat *syscall.Stat_t) error {
	if info.Mode().IsRegular() && p.firstName(name, stat) == "" {
		p.bytes += info.Size()
	}
	return nil
}

func (p *packer) writeEntry(name string, info fs.FileInfo, stat *syscall.Stat_t) error {
	h := &tar.Header{
		Format: tar.FormatPAX, Name: name, Mode: int64(info.Mode().Perm()), ModTime: info.ModTime(),
		Uid: int(stat.Uid), Gid: int(stat.Gid),
	}
	if p.exact {
		if err := p.addExact(h, info, stat); err != nil {
			return err
		}
	}
	switch {
	case p.exact && info.Mode()&fs.ModeNamedPipe != 0:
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
	if _, err := io.CopyN(p.tar, f, h.Size); err != nil {
		if errors.Is(err, io.EOF) {
			err = fmt.Errorf("%s was truncated while it was being read", h.Name)
		}
		return err
	}
	return p.ctx.Err()
}
