//go:build unix

package submit

import (
	"io/fs"
	"syscall"
)

// sharedInode identifies a file that has several names.
func sharedInode(info fs.FileInfo) (inode [2]uint64, linked bool) {
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return inode, false
	}
	return [2]uint64{uint64(stat.Dev), stat.Ino}, stat.Nlink > 1
}
