package client

import (
	"context"
	"slices"

	"cube/api"
)

// checkNameUnmounted prevents a new volume from reusing the name of a removed volume that is still mounted. Otherwise,
// the servers would mistake the mounted host directory for the new volume and let users without api.CapHost run
// commands in the instance.
func (c *Client) checkNameUnmounted(ctx context.Context, name string) error {
	if c.describe().Volume(name) != nil {
		return nil // Let the store decide whether this is a retry or a name conflict.
	}
	started := func(a allocation) bool { return a.Stage != stagePending && a.Stage != stageTerminal }
	mounted := false
	err := c.runner.postAndWait(ctx, func() {
		for _, a := range c.runner.allocs {
			mounted = mounted || c.runner.usesVolume(a, name) && (started(*a) || slices.ContainsFunc(a.Hooks, started))
		}
	})
	if err != nil || !mounted {
		return err
	}
	// Don't name the instance, which may belong to another namespace.
	return api.Errorf(api.CodeConflict,
		"an instance is still using a previous volume named %s: stop the instance or choose another name", name)
}

func (c *Client) checkVolumeUnused(ctx context.Context, name string) error {
	user := ""
	if err := c.runner.postAndWait(ctx, func() { user = c.runner.volumeUser(name) }); err != nil || user == "" {
		return err
	}
	return api.Errorf(api.CodeConflict, "volume %s is in use by %s, which is still running on node %s", name, user,
		c.cfg.Name)
}

// volumeUser returns the name of a local instance that is using the volume, or "" if there is none. An instance can
// still be running even though the servers consider it lost.
func (r *runner) volumeUser(volume string) string {
	for _, a := range r.allocs {
		if r.usesVolume(a, volume) {
			return api.InstanceName(a.Job, a.Task, a.Slot)
		}
	}
	return ""
}

func (r *runner) usesVolume(a *allocation, volume string) bool {
	t := r.spec(a).task(a.Task)
	return a.Stage != stageTerminal && t != nil &&
		slices.ContainsFunc(t.Volumes, func(v api.VolumeRequest) bool { return v.Source == volume })
}

// releaseHostPaths tells Config.HostPaths which volumes are no longer being written to.
func (c *Client) releaseHostPaths(ctx context.Context) {
	if c.cfg.HostPaths == nil {
		return
	}
	err := c.cfg.HostPaths.Release(func(volume string) bool {
		inUse := false
		err := c.runner.postAndWait(ctx, func() { inUse = c.runner.mayWriteTo(volume) })
		return err != nil || inUse
	})
	if err != nil {
		c.log.Debug("failed to release volume paths, will retry", "error", err)
	}
}

// mayWriteTo reports whether a local instance may have write access to the volume. After an agent restart, it returns
// true until the client knows all instances and their tasks.
func (r *runner) mayWriteTo(volume string) bool {
	if len(r.drivers) == 0 || !r.allDriversListed() {
		return true
	}
	writes := func(v api.VolumeRequest) bool { return v.Source == volume && !v.Reads() }
	for _, a := range r.allocs {
		t := r.spec(a).task(a.Task)
		if a.Stage != stageTerminal && (t == nil || slices.ContainsFunc(t.Volumes, writes)) {
			return true
		}
	}
	return false
}
