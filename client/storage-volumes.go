package client

import (
	"context"
	"fmt"
	"io"
	"slices"

	"cube/api"
	"cube/client/instance"
	"cube/client/migrate"
	"cube/internal/lib/signal"
)

// Volume performs one step of a volume create, move or delete operation on this node; see rpc.Worker. Before returning,
// it triggers a re-registration to publish the updated volumes.
func (c *Client) Volume(ctx context.Context, change api.VolumeChange) (*api.VolumeDone, error) {
	if c.cfg.Volumes == nil {
		return nil, api.Errorf(api.CodeNotSupported, "node %s does not support creating volumes", c.cfg.Name)
	}
	switch change.Step {
	case api.VolumeMake, api.VolumeAccept:
		if err := c.checkNameUnmounted(ctx, change.Name); err != nil {
			return nil, err
		}
	case api.VolumeWithdraw, api.VolumeRemove, api.VolumeRetire, api.VolumeInstall, api.VolumeMarkReplaced:
		c.stopOrphansUsing(ctx, change.Name)
		if err := c.checkVolumeUnused(ctx, change.Name); err != nil {
			return nil, err
		}
	case api.VolumeRenew: // An orphan that waits for the volume would start on it.
		c.stopOrphansUsing(ctx, change.Name)
	}
	defer c.registerVolumes() // Re-register even on error, because the change may have been partly applied.
	done, err := c.cfg.Volumes.Change(change)
	if done != nil && done.NeedsStop {
		done.NeedsStop = c.checkVolumeUnused(ctx, change.Name) != nil
	}
	return done, err
}

// SendVolume implements rpc.Worker.
func (c *Client) SendVolume(ctx context.Context, name string) (io.ReadCloser, error) {
	c.stopOrphansUsing(ctx, name)
	if err := c.checkVolumeUnused(ctx, name); err != nil {
		return nil, err
	}
	c.registerVolumes() // Check the path again before reading from it.
	v := c.describe().Volume(name)
	if v == nil || v.System {
		return nil, api.Errorf(api.CodeNotFound, "volume %.80q does not exist on node %s or cannot be moved", name,
			c.cfg.Name)
	}
	c.streams.transfers.Add(1)
	in, out := io.Pipe()
	c.streams.running.Go(func() {
		defer c.streams.transfers.Add(-1)
		out.CloseWithError(migrate.PackExact(ctx, out, v.Path)) // never fails
	})
	return in, nil
}

// ReceiveVolume implements rpc.Worker.
func (c *Client) ReceiveVolume(ctx context.Context, change api.VolumeChange, data io.Reader) error {
	if c.cfg.Volumes == nil {
		return api.Errorf(api.CodeNotSupported, "node %s does not support creating volumes", c.cfg.Name)
	}
	if err := c.checkNameUnmounted(ctx, change.Name); err != nil {
		return err
	}
	c.streams.transfers.Add(1)
	defer c.streams.transfers.Add(-1)
	defer c.registerVolumes()
	return c.cfg.Volumes.Receive(change, data)
}

func (c *Client) registerVolumes() {
	c.fingerprintVolumes()
	c.updateNode()
	c.link.registerIfChanged(c.describe())
}

// createVolumes creates the task's own volumes if the node doesn't have them yet. It fails instead if such a volume has
// disappeared, because a program that finds an empty directory starts over and looks healthy.
func (c *Client) createVolumes(j *api.Job, t *api.Task, a *instance.State) error {
	for _, v := range t.Volumes {
		if !v.Creates() || c.cfg.Volumes == nil || c.describe().Volume(v.Source) != nil {
			continue
		}
		if !a.EverStarted() && !slices.Contains(a.HadVolumes, v.Source) {
			err := c.cfg.Volumes.CreateOnce(api.VolumeChange{Name: v.Source, By: "Cube",
				Namespaces: api.NamespaceList{j.Namespace()}})
			if err != nil {
				return fmt.Errorf("volume %s: %w", v.Source, err)
			}
		}
		c.registerVolumes()
		if n := c.describe(); n.Volume(v.Source) == nil {
			advice := "stop the job and run 'cube volume release"
			if v.Backup != nil {
				restore := "restore"
				if len(v.Backup.Command) > 0 {
					restore = "backup get"
				}
				advice = fmt.Sprintf("run 'cube volume %s %s latest'. To start empty, %s", restore, v.Source, advice)
			}
			if j.Type.EveryNode() {
				advice = "run 'cube volume create"
			}
			return fmt.Errorf("volume %s has disappeared from the node. If its data is permanently lost, "+
				"%s -node %s %s'", v.Source, advice, n.Name, api.QualifiedName(j.Namespace(), v.Source))
		}
	}
	return nil
}

// checkVolumeData refuses to start a program on a volume that was emptied or replaced. A hook may well empty a volume
// for the program that follows it, and so may a batch job for its next run, unless the volume has backups.
func (c *Client) checkVolumeData(r *startRequest, t *api.Task) error {
	j := r.spec.job
	first := !r.main.EverStarted()
	restart := r.instance.Ref() == r.main.Ref() && r.main.Status.StartedAt != 0
	for _, v := range t.Volumes {
		if c.cfg.Volumes == nil || v.Reads() || j.Type.EveryNode() || !first && !restart ||
			j.Type.Completes() && j.OneOff == nil && v.Backup == nil {
			continue
		}
		if err := c.cfg.Volumes.CheckStart(v.Source, v.Backup != nil); err != nil {
			c.registerVolumes()
			return err
		}
	}
	return nil
}

// writtenVolumes returns the node's volumes that an allocation may write to.
func (r *runner) writtenVolumes(a *instance.Allocation) (volumes []api.NodeVolume) {
	if t := r.spec(a).task(a.Task()); t != nil {
		for _, request := range t.Volumes {
			if v := r.c.describe().Volume(request.Source); v != nil && !request.Reads() {
				volumes = append(volumes, *v)
			}
		}
	}
	return volumes
}

// stopWriter calls stop. It then reports the volumes, so that the servers know at once whether they have data.
func (c *Client) stopWriter(written []api.NodeVolume, stop func()) {
	if len(written) == 0 {
		stop()
		return
	}
	c.cfg.Volumes.WatchStop(written, stop)
	c.registerVolumes()
}

// watchWriters tells Config.Volumes which volumes have a running writer.
func (c *Client) watchWriters(ctx context.Context) {
	if len(c.describe().Volumes) == 0 {
		return
	}
	var names []string
	err := c.runner.postAndWait(ctx, func() {
		for _, a := range c.runner.allocs {
			for _, v := range c.runner.writtenVolumes(a) {
				if a.Stage() == instance.StageRunning {
					names = append(names, v.Name)
				}
			}
		}
	})
	if err == nil {
		c.cfg.Volumes.WatchWriters(names)
	}
}

// checkNameUnmounted prevents a new volume from reusing the name of a removed volume that is still mounted. Otherwise,
// the servers would mistake the mounted host directory for the new volume and let users without api.CapHost run
// commands in the instance.
func (c *Client) checkNameUnmounted(ctx context.Context, name string) error {
	if c.describe().Volume(name) != nil {
		return nil // Let the store decide whether this is a retry or a name conflict.
	}
	started := func(a *instance.Allocation) bool {
		return a.Stage() != instance.StagePending && !a.Ended()
	}
	mounted := false
	err := c.runner.postAndWait(ctx, func() {
		for _, a := range c.runner.allocs {
			mounted = mounted || c.runner.usesVolume(a, name) && slices.ContainsFunc(a.Containers(), started)
		}
	})
	if err != nil || !mounted {
		return err
	}
	// Don't name the instance, which may belong to another namespace.
	return api.Errorf(api.CodeConflict,
		"an instance is still using a previous volume named %s: stop the instance or choose another name", name)
}

// stopOrphansUsing stops the users of a volume that a restored state doesn't know, and waits for them until ctx is
// done. No command could stop those.
func (c *Client) stopOrphansUsing(ctx context.Context, name string) {
	for {
		var orphans []*instance.Allocation
		err := c.runner.postAndWait(ctx, func() {
			for _, a := range c.runner.allocs {
				if a.IsOrphan() && c.runner.usesVolume(a, name) {
					orphans = append(orphans, a)
				}
			}
			c.runner.stopOrphans(orphans)
		})
		if err != nil || len(orphans) == 0 || !signal.Pause(ctx, predecessorPoll) {
			return
		}
	}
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
			return api.InstanceName(a.Job(), a.Task(), a.Slot())
		}
	}
	return ""
}

func (r *runner) usesVolume(a *instance.Allocation, volume string) bool {
	t := r.spec(a).task(a.Task())
	return !a.Ended() && t != nil &&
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
	for _, a := range r.allocs {
		if r.writesTo(a, volume) {
			return true
		}
	}
	return false
}
