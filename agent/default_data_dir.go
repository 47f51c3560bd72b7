package agent

import (
	"fmt"
	"os"
	"path/filepath"
)

const systemDataDir = "/var/lib/cube"

func (c *Config) completeDataDir() error {
	if c.Dev {
		dir, err := os.MkdirTemp("", "cube-dev-")
		if err != nil {
			return fmt.Errorf("failed to create temporary data directory: %w", err)
		}
		c.DataDir = dir
		return nil
	}
	if c.DataDir != "" {
		dir, err := filepath.Abs(c.DataDir)
		if err != nil {
			return fmt.Errorf("invalid data directory %s: %w", c.DataDir, err)
		}
		c.DataDir = dir
		return nil
	}
	dir, err := DefaultDataDir()
	c.DataDir = dir
	return err
}

// DefaultDataDir returns /var/lib/cube for root, and .local/share/cube in the home directory for other users.
func DefaultDataDir() (string, error) {
	if os.Geteuid() == 0 {
		return systemDataDir, nil
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return "", fmt.Errorf("failed to find home directory (set -data-dir instead): %w", err)
	}
	return filepath.Join(home, ".local", "share", "cube"), nil
}
