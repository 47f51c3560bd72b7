package diskspace

import (
	"os"

	"golang.org/x/sys/unix"
)

func inMemory(fs *unix.Statfs_t) bool {
	return uint32(fs.Type) == unix.TMPFS_MAGIC || uint32(fs.Type) == unix.RAMFS_MAGIC
}

// Reserve allocates the blocks of the first size bytes of a file, without changing its length. Writes to them then
// succeed although the disk is full. A spare file that is deleted when needed would not be as safe, because the
// program that has filled the disk could take the freed room first. Reserve gives no guarantee on file systems that
// copy on write.
func Reserve(f *os.File, size int64) error {
	return unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_KEEP_SIZE, 0, size)
}
