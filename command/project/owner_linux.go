package project

import (
	"io/fs"
	"syscall"
)

// permissions returns what a container would see of a mounted file.
func permissions(info fs.FileInfo) (mode fs.FileMode, uid, gid int) {
	stat := info.Sys().(*syscall.Stat_t)
	return info.Mode(), int(stat.Uid), int(stat.Gid)
}
