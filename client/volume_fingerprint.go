package client

import (
	"context"
	"slices"

	"cube/api"
)

// foundVolumes is the result of the latest volume fingerprint.
type foundVolumes struct {
	list    []api.NodeVolume
	problem string // which volumes are unavailable, and why
}

// fingerprintVolumes detects the node's volumes, which the next updateNode call publishes.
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
	c.mu.Lock()
	before := c.volumes.problem
	c.volumes = found
	c.mu.Unlock()
	if found.problem != "" && found.problem != before {
		c.log.Warn("some volumes are not available to tasks", "reason", found.problem)
	}
}

// Volume executes one step of creating or deleting a volume on this node; see api.Worker. Before it returns, it
// triggers a registration that includes the changed volumes.
func (c *Client) Volume(ctx context.Context, change api.VolumeChange) (*api.VolumeDone, error) {
	if c.cfg.Volumes == nil {
		return nil, api.Errorf(api.CodeNotSupported, "node %s does not support creating volumes", c.cfg.Name)
	}
	if change.Step == api.VolumeWithdraw || change.Step == api.VolumeRemove {
		user := ""
		err := c.runner.postAndWait(ctx, func() { user = c.runner.volumeUser(change.Name) })
		switch {
		case err != nil:
			return nil, err
		case user != "":
			return nil, api.Errorf(api.CodeConflict, "volume %s is in use by %s, which is still running on node %s",
				change.Name, user, c.cfg.Name)
		}
	}
	done, err := c.cfg.Volumes.Change(change)
	c.fingerprintVolumes() // refresh even after an error, because the change may have been partly applied
	c.updateNode()
	c.link.registerIfChanged(c.describe())
	return done, err
}

// volumeUser returns the name of an instance on this node that uses the volume, or "". The servers may consider this
// instance lost although it is still running.
func (r *runner) volumeUser(volume string) string {
	for _, a := range r.allocs {
		if t := r.spec(a).task(a.Task); a.Stage != stageTerminal && t != nil &&
			slices.ContainsFunc(t.Volumes, func(v api.VolumeRequest) bool { return v.Source == volume }) {
			return api.InstanceName(a.Job, a.Task, a.Slot)
		}
	}
	return ""
}
