package dirtree

import (
	"context"
	"errors"
	"io"

	"golang.org/x/sys/unix"
)

// Visitor is called with a file's name in an open directory.
type Visitor func(dir int, name string, stat *unix.Stat_t) error

// Walk visits path and everything below it. It never follows symbolic links, and leaves out what vanishes or what it
// has no permission to read.
func Walk(ctx context.Context, path string, visit Visitor) error {
	return walk(ctx, unix.AT_FDCWD, path, visit, 0)
}

func walk(ctx context.Context, parent int, name string, visit Visitor, depth int) error {
	var stat unix.Stat_t
	if err := unix.Fstatat(parent, name, &stat, unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return unlessSkipped(err)
	}
	if err := visit(parent, name, &stat); err != nil {
		return err
	}
	if stat.Mode&unix.S_IFMT != unix.S_IFDIR {
		return nil
	}
	if depth > MaxDepth {
		return ErrTooDeep
	}
	dir, err := openDir(parent, name)
	if err != nil {
		return unlessSkipped(err)
	}
	defer dir.Close()
	fd := int(dir.Fd())
	for ctx.Err() == nil {
		names, err := dir.Readdirnames(256)
		if err != nil {
			return unlessSkipped(err)
		}
		for _, child := range names {
			if err := walk(ctx, fd, child, visit, depth+1); err != nil {
				return err
			}
		}
	}
	return context.Cause(ctx)
}

func unlessSkipped(err error) error {
	for _, skipped := range []error{io.EOF, unix.ENOENT, unix.ENOTDIR, unix.ELOOP, unix.EACCES} {
		if errors.Is(err, skipped) {
			return nil
		}
	}
	return err
}
