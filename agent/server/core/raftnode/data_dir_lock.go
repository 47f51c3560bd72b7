package raftnode

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"cube/api"
)

// lockDir locks the data directory. The kernel releases the lock when the process exits.
func lockDir(dir string) (*os.File, error) {
	path := filepath.Join(dir, lockFile)
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("failed to open data directory lock file: %w", err)
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		f.Close()
		if errors.Is(err, syscall.EWOULDBLOCK) {
			return nil, api.Errorf(api.CodeConflict,
				"%s is in use by another Cube server: stop it, or choose another -data-dir", dir)
		}
		return nil, fmt.Errorf("failed to lock %s: %w", path, err)
	}
	return f, nil
}
