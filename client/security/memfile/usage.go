package memfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"cube/api"
)

// ErrTooLarge means that an allocation's files exceed its own limit, so trying again won't help.
var ErrTooLarge = errors.New("templates and secret files can use at most half of the task's memory")

// Owner is who a directory's files are charged to.
type Owner struct {
	Allocation api.ID
	Memory     int64 // the MiB that the allocation has reserved
}

// usage is the memory that one allocation's files take.
type usage struct {
	bytes int64
}

// pages rounds a size up to whole pages. Even an empty file costs one, because inodes are limited too.
func pages(size int64) int64 {
	page := int64(os.Getpagesize()) // Some ARM kernels use 16 or 64 KiB.
	return max(page, (size+page-1)/page*page)
}

// measure returns the memory that the files in dir take, including those from before the agent restarted.
func measure(dir string) (bytes int64) {
	_ = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error { // The function never fails.
		if err == nil {
			bytes += pages(info.Size())
		}
		return nil
	})
	return bytes
}

// growth returns how much more memory is in use once the file has the given size.
func growth(file string, size int64) int64 {
	n := pages(size)
	if old, err := os.Lstat(file); err == nil {
		return n - pages(old.Size())
	}
	for dir := filepath.Dir(file); ; dir = filepath.Dir(dir) {
		if _, err := os.Lstat(dir); !errors.Is(err, fs.ErrNotExist) {
			return n
		}
		n += pages(0)
	}
}

// checkRoom returns an error unless the directory may grow by n bytes. The caller must hold the store's lock.
func (d *Dir) checkRoom(n int64) error {
	if n <= 0 {
		return nil
	}
	reservedBytes := max(d.owner.Memory, api.MinMemory) << 20
	limit := reservedBytes / 2
	if d.usage.bytes+n > limit {
		return fmt.Errorf("%w (%s): reserve more memory, or make them smaller", ErrTooLarge, api.FormatBytes(limit))
	}
	used := n
	for _, u := range d.store.usage {
		used += u.bytes
	}
	free, err := d.store.free(d.path)
	// Leave at least as much free as the files use, because Docker and systemd fail without room in /run.
	if err == nil && used > free-n {
		return fmt.Errorf("the node has no room for more templates and secret files (%s in use, %s free)",
			api.FormatBytes(used-n), api.FormatBytes(free))
	}
	return err
}

func freeSpace(dir string) (int64, error) {
	var stat unix.Statfs_t
	err := unix.Statfs(dir, &stat)
	if stat.Blocks == 0 { // The tmpfs has no size limit.
		return 1 << 40, err
	}
	return int64(stat.Bavail) * int64(stat.Bsize), err
}
