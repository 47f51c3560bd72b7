package config

import (
	"cmp"
	"fmt"
	"net/url"
	"os"
	"path/filepath"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/client/network/edge"
)

// Dev returns the configuration for `cube agent -dev`.
func Dev() Config {
	return Config{
		Dev:    true,
		Bind:   "127.0.0.1",
		Server: Server{Enabled: true},
		Client: Client{Enabled: true, RawExec: true, Sandbox: true,
			Access: api.NodeAccess{Host: api.NamespaceList{api.DefaultNamespace}}},
		Edge: edge.IngressSettings{Enabled: true},
	}
}

// Complete fills in the defaults and validates the configuration. Its only side effect is to create a temporary data
// directory if Dev is set.
func (c *Config) Complete() error {
	if err := c.completeWithPosition((*Config).completeSettings); err != nil {
		return err
	}
	return c.CompleteDataDir()
}

func (c *Config) completeSettings() error {
	if !c.Server.Enabled && !c.Client.Enabled {
		return fmt.Errorf("an agent must be a server, a client or both: set -server, -client or -dev")
	}
	if err := c.checkJoin(); err != nil {
		return err
	}
	if c.Name == "" {
		host, err := os.Hostname()
		if err != nil {
			return fmt.Errorf("failed to get hostname (set -name instead): %w", err)
		}
		c.Name = host
	}
	if err := api.CheckAgentName(c.Name); err != nil {
		return fmt.Errorf("%w (set it with -name)", err)
	}
	c.Datacenter = cmp.Or(c.Datacenter, api.DefaultDatacenter)
	c.LogLevel = cmp.Or(c.LogLevel, "info")
	if hclog.LevelFromString(c.LogLevel) == hclog.NoLevel {
		return fmt.Errorf("invalid log level %q: must be one of trace, debug, info, warn, error", c.LogLevel)
	}
	if c.Server.BootstrapExpect < 0 || c.Server.BootstrapExpect > 9 {
		return fmt.Errorf("-bootstrap-expect must be between 1 and 9, got %d", c.Server.BootstrapExpect)
	}
	if c.Server.BootstrapExpect > 0 && !c.Server.Enabled {
		return fmt.Errorf("-bootstrap-expect requires -server")
	}
	if err := c.completeRaftMultiplier(); err != nil {
		return err
	}
	if err := c.completeEdge(); err != nil {
		return err
	}
	return c.completeAddresses()
}

func (c *Config) checkJoin() error {
	if c.Dev && len(c.Join) > 0 {
		return fmt.Errorf("-join cannot be used with -dev, which starts a standalone cluster")
	}
	for _, address := range c.Join {
		// The advice omits the port. A URL has the port of the HTTP API, but -join needs the gossip port.
		if u, err := url.Parse(address); err == nil && u.Hostname() != "" {
			return fmt.Errorf("-join takes a server's address, not a URL: use -join %s", u.Hostname())
		}
	}
	return nil
}

func (c *Config) completeRaftMultiplier() error {
	if c.Server.RaftMultiplier == 0 {
		c.Server.RaftMultiplier = 1
	}
	if c.Server.RaftMultiplier < 1 || c.Server.RaftMultiplier > 10 {
		return fmt.Errorf("raft_multiplier must be between 1 and 10, got %d", c.Server.RaftMultiplier)
	}
	return nil
}

// SystemDataDir is the default data directory of an agent that runs as root.
const SystemDataDir = "/var/lib/cube"

// CompleteDataDir sets DataDir to an absolute path. With Dev, it creates a temporary directory.
func (c *Config) CompleteDataDir() error {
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
		return SystemDataDir, nil
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return "", fmt.Errorf("failed to find home directory (set -data-dir instead): %w", err)
	}
	return filepath.Join(home, ".local", "share", "cube"), nil
}
