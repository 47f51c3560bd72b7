package config

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"cube/api"
)

// Check returns an error if a setting is invalid, or if a file that the agent needs is missing or malformed. It doesn't
// open any ports or write any files, so it is safe to call while an agent is running with the same configuration.
func (c Config) Check() error {
	if err := c.completeForCheck(); err != nil {
		return err
	}
	if c.Dev || c.hasStarted() {
		return nil // Operators may delete the invitation and the bootstrap key after the agent has joined.
	}
	if c.Invitation == nil && c.InviteFile != "" {
		if _, err := ReadInvitation(c.InviteFile); err != nil {
			return fmt.Errorf("invite_file: %w", err)
		}
	}
	if c.Server.BootstrapExpect > 1 && c.Server.BootstrapKeyFile != "" {
		_, err := LoadBootstrapKey(c.Server.BootstrapKeyFile)
		return err
	}
	return nil
}

// completeForCheck is like Complete, but has no side effects.
func (c *Config) completeForCheck() error {
	if err := c.completeWithPosition((*Config).completeSettings); err != nil || c.Dev {
		return err
	}
	return c.CompleteDataDir()
}

// hasStarted reports whether an agent may have used the data directory before.
func (c *Config) hasStarted() bool {
	for _, role := range []api.Role{api.RoleServer, api.RoleClient} {
		if _, err := os.Stat(filepath.Join(c.DataDir, string(role))); !errors.Is(err, fs.ErrNotExist) {
			return true
		}
	}
	return false
}
