package dirtree

import (
	"context"
	"errors"

	"golang.org/x/sys/unix"
)

// MaxDepth is how many levels a walk descends. Each takes a file descriptor.
const MaxDepth = 256

// ErrTooDeep means that a tree has too many levels to be measured.
var ErrTooDeep = errors.New("the directory tree is too deep")

// Size returns the bytes that a tree occupies on the given device. It never follows symbolic links, and leaves out what
// it can't read, since the tree may be in use. It only fails with ErrTooDeep or ctx.Err().
func Size(ctx context.Context, path string, device uint64) (int64, error) {
	return size(ctx, unix.AT_FDCWD, path, device, 0)
}

func size(ctx context.Context, parent int, name string, device uint64, depth int) (int64, error) {
	var stat unix.Stat_t
	if unix.Fstatat(parent, name, &stat, unix.AT_SYMLINK_NOFOLLOW) != nil || uint64(stat.Dev) != device {
		return 0, nil
	}
	total := stat.Blocks * 512
	if stat.Mode&unix.S_IFMT != unix.S_IFDIR {
		return total / max(1, int64(stat.Nlink)), nil // Each hard link counts for its share of the file.
	}
	if depth > MaxDepth {
		return 0, ErrTooDeep
	}
	dir, err := openDir(parent, name)
	if err != nil {
		return total, nil
	}
	defer dir.Close()
	fd := int(dir.Fd())
	for err == nil && ctx.Err() == nil {
		var names []string
		names, err = dir.Readdirnames(256)
		for _, child := range names {
			n, err := size(ctx, fd, child, device, depth+1)
			if err != nil {
				return 0, err
			}
			total += n
		}
	}
	return total, ctx.Err()
}
