package agent

import (
	"path/filepath"

	"cube/agent/config"
	"cube/agent/server/core/raftnode"
	"cube/api"
)

// CheckDataDir returns an error if the server's data was written under rules that this build doesn't know. It only
// reads, so another agent may be using the directory.
func CheckDataDir(cfg config.Config) error {
	if cfg.Dev || !cfg.Server.Enabled {
		return nil
	}
	if err := cfg.CompleteDataDir(); err != nil {
		return err
	}
	return raftnode.CheckMarker(filepath.Join(cfg.DataDir, string(api.RoleServer)))
}
