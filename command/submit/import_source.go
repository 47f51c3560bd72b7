package submit

import (
	"archive/tar"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"cube/command/cli"
)

// entryVisitor gets the entries of a tree, parents first, starting with ".". Only regular files have content.
type entryVisitor func(h *tar.Header, content io.Reader) error

// ImportSource is a Docker volume or a directory on this computer.
type ImportSource struct {
	Name         string
	Walk         func(context.Context, entryVisitor) error
	RefuseWriter func(context.Context) error
}

// OpenImportSource opens a directory if name has a slash or starts with a dot, and otherwise a Docker volume.
func OpenImportSource(ctx context.Context, s *cli.Session, name string) (*ImportSource, error) {
	if strings.ContainsAny(name, `/\`) || strings.HasPrefix(name, ".") {
		return openDirectory(ctx, s, name)
	}
	out, err := runDocker(ctx, s, "volume", "inspect", "--format={{json .}}", "--", name)
	if err != nil {
		return nil, fmt.Errorf("no such volume in 'docker volume ls' (for a directory, write ./%s): %w", name, err)
	}
	var v struct {
		Name, Mountpoint string
		Options          struct{ Device string } // a directory, if the volume is bound to one
	}
	if err := json.Unmarshal(out, &v); err != nil {
		return nil, err
	}
	reaches := func(m localMount) bool {
		if m.Name == v.Name {
			return true
		}
		if v.Mountpoint != "" && m.overlaps(v.Mountpoint) {
			return true
		}
		return filepath.IsAbs(v.Options.Device) && m.overlaps(v.Options.Device)
	}
	name = "Docker volume " + name
	return &ImportSource{Name: name,
		Walk: func(ctx context.Context, visit entryVisitor) error {
			return walkDockerVolume(ctx, s, v.Name, visit)
		},
		RefuseWriter: func(ctx context.Context) error { return refuseWriterOf(ctx, s, name, reaches) },
	}, nil
}

func openDirectory(ctx context.Context, s *cli.Session, name string) (*ImportSource, error) {
	dir := physicalPath(name)
	if info, err := os.Stat(dir); err != nil || !info.IsDir() {
		return nil, cmp.Or(err, errors.New("it is not a directory"))
	}
	source := &ImportSource{Name: name,
		Walk:         func(ctx context.Context, visit entryVisitor) error { return walkDirectory(ctx, dir, visit) },
		RefuseWriter: func(ctx context.Context) error { return refuseRunningWriter(ctx, s, name) },
	}
	defer s.ShowWork(ctx, "reading "+cli.Printable(name))()
	err := source.Walk(ctx, func(*tar.Header, io.Reader) error { return nil })
	if errors.Is(err, fs.ErrPermission) && engineIsLocal(ctx, s) { // A container has created the files.
		source.Walk = func(ctx context.Context, visit entryVisitor) error {
			escaped := strings.ReplaceAll(dir, `"`, `""`) // Docker parses --mount as CSV.
			return walkDockerMount(ctx, s, `type=bind,"source=`+escaped+`"`, visit)
		}
		return source, nil
	}
	return source, err
}

// walkDirectory follows no links. Package volumetar has a similar walk, which only works on Linux.
func walkDirectory(ctx context.Context, dir string, visit entryVisitor) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	firstNames := map[[2]uint64]string{}
	return fs.WalkDir(root.FS(), ".", func(name string, entry fs.DirEntry, err error) error {
		err = cmp.Or(err, ctx.Err())
		if err != nil || entry.Type()&fs.ModeSocket != 0 {
			return err
		}
		info, err := root.Lstat(name)
		target := ""
		if err == nil && info.Mode()&fs.ModeSymlink != 0 {
			target, err = root.Readlink(name)
		}
		if err != nil {
			return err
		}
		h, err := tar.FileInfoHeader(info, filepath.ToSlash(target))
		if err != nil {
			return err
		}
		h.Name = name
		if h.Typeflag != tar.TypeReg {
			return visit(h, nil)
		}
		if inode, linked := sharedInode(info); linked {
			if first := firstNames[inode]; first != "" {
				return visit(&tar.Header{Typeflag: tar.TypeLink, Name: name, Linkname: first}, nil)
			}
			firstNames[inode] = name
		}
		return visitFile(root, h, visit)
	})
}

// visitFile fails if the file changes while it is read. This also catches some writers that are not containers.
func visitFile(root *os.Root, h *tar.Header, visit entryVisitor) error {
	f, err := root.Open(h.Name)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := visit(h, f); err != nil {
		return err
	}
	after, err := f.Stat()
	if err != nil {
		return err
	}
	if after.Size() != h.Size || !after.ModTime().Equal(h.ModTime) {
		return fmt.Errorf("%s changed while it was read: stop the program that writes to it", h.Name)
	}
	return nil
}
