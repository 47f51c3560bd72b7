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
	if err := c.completeForCheck(); err != nil || c.Dev || c.hasStarted() {
		return err // Operators may delete the invitation and the bootstrap key after the agent has joined.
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

// completeForCheck is like Complete, but has no side effects. It also checks the files that a running agent reads on
// demand.
func (c *Config) completeForCheck() error {
	if err := c.completeWithPosition((*Config).completeAndReadFiles); err != nil || c.Dev {
		return err
	}
	return c.CompleteDataDir()
}

func (c *Config) completeAndReadFiles() error {
	if err := c.completeSettings(); err != nil || !c.Server.Enabled {
		return err
	}
	for _, target := range c.Server.Backups {
		if err := target.CheckCredentials(); err != nil {
			return fmt.Errorf("server.backup: %w", err)
		}
	}
	for _, provider := range c.Server.ACME.DNS {
		if err := provider.CheckCredentials(); err != nil {
			return fmt.Errorf("server.acme: dns %q: %w", provider.Domain, err)
		}
	}
	for _, provider := range c.Server.OIDC {
		if _, err := provider.ReadSecret(); err != nil {
			return fmt.Errorf("server.oidc %q: %w", provider.Name, err)
		}
	}
	if err := c.Server.Notify.CheckFiles(); err != nil {
		return fmt.Errorf("server.%w", err)
	}
	return nil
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
