package diskpressure

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"sync"

	"cube/internal/lib/diskspace"
)

// A container takes about 100 inodes and less than a megabyte. The rest is for programs that keep writing meanwhile.
const (
	ballastFiles = 256
	ballastBytes = 16 << 20
	agentFiles   = 16 // enough for the sockets and temporary files of an agent that starts
)

// ballast is a directory of files that only hold room. When a task has filled the disk and no longer runs, a console is
// the only way to delete its files, and Docker can't start that without a free block. It is safe for concurrent use.
type ballast struct {
	mu    sync.Mutex
	taken bool
}

func ballastDir(clientDir string) string { return filepath.Join(clientDir, "ballast") }

// MakeRoomForAgent deletes a little of the ballast in a client's directory, if an agent couldn't create its files.
func MakeRoomForAgent(clientDir string) {
	d, err := diskspace.Of(clientDir)
	if err != nil {
		return
	}
	shortOfInodes := d.Inodes != 0 && d.FreeInodes < agentFiles
	if !shortOfInodes {
		return
	}
	files, _ := os.ReadDir(ballastDir(clientDir)) // If this doesn't help, the start fails and names the full disk.
	for _, f := range files[:min(len(files), agentFiles)] {
		_ = os.Remove(filepath.Join(ballastDir(clientDir), f.Name()))
	}
}

// reserve sets the ballast's disk space aside. It tries only once.
func (b *ballast) reserve(dir string, disk diskspace.Space) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.taken || disk.InMemory || disk.Size == 0 {
		return nil
	}
	b.taken = true
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	size := min(ballastBytes, disk.Size/100) // so small that the disk still counts as full without it
	for i := range ballastFiles {
		f, err := os.OpenFile(filepath.Join(dir, strconv.Itoa(i)), os.O_WRONLY|os.O_CREATE, 0o600)
		if err != nil {
			return err
		}
		if err := errors.Join(diskspace.Reserve(f, size/ballastFiles), f.Close()); err != nil {
			return err
		}
	}
	return nil
}

func (b *ballast) release(dir string) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.taken = false
	return os.RemoveAll(dir)
}
