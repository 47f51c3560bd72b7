package client

import (
	"cube/api"
)

// foundVolumes is the result of the latest volume fingerprint.
type foundVolumes struct {
	list    []api.NodeVolume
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
	found.missing = c.cfg.Volumes.Missing(found.list)
	c.mu.Lock()
	before := c.volumes.problem
	c.volumes = found
	c.mu.Unlock()
	if found.problem != "" && found.problem != before {
		c.log.Warn("some volumes are not available to tasks", "reason", found.problem)
	}
}
