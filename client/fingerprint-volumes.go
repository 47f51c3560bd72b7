package client

import (
	"context"
	"time"

	"cube/api"
	"cube/internal/lib/restic"
	"cube/internal/lib/signal"
)

// foundVolumes is the result of the latest volume fingerprint.
type foundVolumes struct {
	list    []api.NodeVolume
	trash   []api.TrashedCopy
	restic  string   // the path of the program, if it is installed
	missing []string // configured volumes that are unavailable
	problem string   // which volumes are unavailable, and why
}

// fingerprintVolumes detects the node's volumes. The result is published by the next call to updateNode.
func (c *Client) fingerprintVolumes() {
	if c.cfg.Volumes == nil {
		return
	}
	// Hold the lock for the whole scan so that an older result can't overwrite a newer one.
	c.findingVolumes.Lock()
	defer c.findingVolumes.Unlock()
	var found foundVolumes
	var err error
	if found.list, err = c.cfg.Volumes.Find(); err != nil {
		found.problem = err.Error()
	}
	found.restic, _ = restic.Find(c.cfg.Restic)
	found.trash = c.cfg.Volumes.Trash()
	c.volumeSizes.Fill(found.list)
	found.missing = c.cfg.Volumes.Missing(found.list)
	c.mu.Lock()
	before := c.volumes.problem
	c.volumes = found
	c.mu.Unlock()
	if found.problem != "" && found.problem != before {
		c.log.Warn("some volumes are not available to tasks", "reason", found.problem)
	}
}

// volumeSizeScan is the least time between two measurements of a volume.
const volumeSizeScan = 3 * time.Second

// measureVolumes measures the volumes and tidies their trash until ctx is done. watchNode publishes the results, but
// must not wait for them.
func (c *Client) measureVolumes(ctx context.Context) {
	for signal.Pause(ctx, volumeSizeScan) {
		c.volumeSizes.Measure(ctx, c.describe().Volumes)
		if c.cfg.Volumes == nil {
			continue
		}
		if err := c.cfg.Volumes.TidyTrash(ctx); err != nil {
			c.log.Debug("failed to tidy the trash of volumes, will retry", "error", err)
		}
	}
}
