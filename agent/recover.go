package agent

import (
	"context"
	"fmt"
	"io"
	"path/filepath"

	"github.com/hashicorp/go-hclog"

	"cube/agent/config"
	"cube/agent/server/core/replica"
	"cube/agent/server/machines/membership"
	"cube/agent/server/storage/backup"
	"cube/agent/server/storage/volumebackup"
	"cube/api"
	"cube/api/rest"
	"cube/internal/protocol/seal"
)

// ErrRebuild is returned by Run once a user has made its server the only voter. The caller should run a new Agent.
var ErrRebuild = membership.ErrRebuild

// Recover reconfigures the server whose state is in dataDir as the cluster's only voter and returns a message for the
// user. Use it when a majority of servers have been permanently lost. The agent must not be running.
func Recover(dataDir string) (string, error) {
	if dataDir == "" {
		var err error
		dataDir, err = config.DefaultDataDir()
		if err != nil {
			return "", err
		}
	}
	p, err := replica.Recover(filepath.Join(dataDir, "server"), hclog.NewNullLogger())
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("Server %s is now the only voter. Start it first. On each other server, delete only DATA-DIR/server, and start it with -join. Backups, renewals and webhooks wait until you run 'cube operator resume'.", p.ID), nil
}

// ReadBackup writes a path of a volume's backup to w. It needs no cluster. See volumebackup.ReadOffline.
func ReadBackup(ctx context.Context, in api.GivenStores, key *seal.Key, volume string, of rest.BackupDownload,
	w io.Writer) (*api.VolumeBackup, error) {
	targets, err := backup.OpenTargets(in.Stores)
	if err != nil {
		return nil, err
	}
	return volumebackup.ReadOffline(ctx, targets, key, volume, of.VolumeBackupSelector, of.Path, w)
}
