package agent

import (
	"fmt"
	"path/filepath"

	"github.com/hashicorp/go-hclog"

	"cube/agent/config"
	"cube/agent/server/replica"
)

// Recover reconfigures the server whose state is in dataDir as the cluster's only voter and returns a message for the
// user. Use it when a majority of servers have been permanently lost. The agent must not be running.
func Recover(dataDir string) (string, error) {
	if dataDir == "" {
		var err error
		if dataDir, err = config.DefaultDataDir(); err != nil {
			return "", err
		}
	}
	p, err := replica.Recover(filepath.Join(dataDir, "server"), hclog.NewNullLogger())
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("Server %s is now the only voter. Start it first. On each other server, delete only DATA-DIR/server, and start it with -join.", p.ID), nil
}
