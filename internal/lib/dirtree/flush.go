package dirtree

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// Flush writes the whole file system that holds dir to disk.
func Flush(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := unix.Syncfs(int(f.Fd())); err != nil {
		return fmt.Errorf("failed to write %s to disk: %w", dir, err)
	}
	return nil
}
