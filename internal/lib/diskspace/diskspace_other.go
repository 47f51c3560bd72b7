//go:build !linux

package diskspace

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

func inMemory(*unix.Statfs_t) bool { return false }

// Reserve only works on Linux.
func Reserve(*os.File, int64) error { return errors.ErrUnsupported }
