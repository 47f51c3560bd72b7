//go:build !linux

package project

import (
	"io/fs"
	"runtime"
)

// permissions returns what a container would see of a mounted file. Docker Desktop lets every user write to it.
func permissions(info fs.FileInfo) (mode fs.FileMode, uid, gid int) {
	if info.Mode()&0o100 != 0 || runtime.GOOS == "windows" {
		return 0o777, 0, 0
	}
	return 0o666, 0, 0
}
