package cubetest

import (
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// sharedMemory is a tmpfs on most machines.
const sharedMemory = "/dev/shm"

// newDataDir is like t.TempDir, but prefers memory. On virtual time, agents replace their small files thousands of
// times a second, and ext4 starts a write to the disk for each. A simulated crash doesn't lose the kernel's cache, so
// the disk would prove nothing.
func newDataDir(t *testing.T) string {
	// The first call registers the removal of the test's other directories. That must come after the agents stop.
	t.TempDir()
	// A server doesn't wait for a call to its store when it stops. Virtual time only passes once that has returned.
	defer t.Cleanup(func() { time.Sleep(time.Millisecond) })
	if !canHoldData(sharedMemory) {
		return t.TempDir()
	}
	dir, err := os.MkdirTemp(sharedMemory, "cubetest-")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	// Volumes need extended attributes, which tmpfs only has since Linux 6.6.
	if unix.Setxattr(dir, "user.cubetest", nil, 0) != nil {
		return t.TempDir()
	}
	return dir
}

// canHoldData reports whether a file system allows programs, and has room for many tests at once. In a container,
// /dev/shm usually does neither.
func canHoldData(path string) bool {
	var fs unix.Statfs_t
	if err := unix.Statfs(path, &fs); err != nil {
		return false
	}
	return fs.Flags&unix.ST_NOEXEC == 0 && fs.Bavail*uint64(fs.Bsize) >= 2<<30
}

// newDir returns an empty directory that lasts until the cluster's agents have stopped.
func (c *Cluster) newDir() string {
	dir, err := os.MkdirTemp(c.dir, "")
	if err != nil {
		c.t.Fatal(err)
	}
	return dir
}
