package client

import (
	"context"
	"io"
	"slices"

	"cube/api"
	"cube/client/migrate"
)

// Volume performs one step of a volume create, move or delete operation on this node; see api.Worker. Before returning,
// it triggers a re-registration to publish the updated volumes.
func (c *Client) Volume(ctx context.Context, change api.VolumeChange) (*api.VolumeDone, error) {
	if c.cfg.Volumes == nil {
		return nil, api.Errorf(api.CodeNotSupported, "node %s does not support creating volumes", c.cfg.Name)
	}
	switch change.Step {
	case api.VolumeWithdraw, api.VolumeRemove, api.VolumeRetire:
		if err := c.checkVolumeUnused(ctx, change.Name); err != nil {
			return nil, err
		}
	}
	defer c.registerVolumes() // Re-register even on error, because the change may have been partly applied.
	return c.cfg.Volumes.Change(change)
}

// SendVolume implements api.Worker.
func (c *Client) SendVolume(ctx context.Context, name string) (io.ReadCloser, error) {
	if err := c.checkVolumeUnused(ctx, name); err != nil {
		return nil, err
	}
	c.registerVolumes() // Check the path again before reading from it.
	v := c.describe().Volume(name)
	if v == nil || v.System {
		return nil, api.Errorf(api.CodeNotFound, "node %s has no movable volume %.80q", c.cfg.Name, name)
	}
	c.streams.transfers.Add(1)
	in, out := io.Pipe()
	c.streams.running.Go(func() {
		defer c.streams.transfers.Add(-1)
		out.CloseWithError(migrate.PackExact(ctx, out, v.Path)) // never fails
	})
	return in, nil
}

// ReceiveVolume implements api.Worker.
func (c *Client) ReceiveVolume(_ context.Context, change api.VolumeChange, data io.Reader) error {
	if c.cfg.Volumes == nil {
		return api.Errorf(api.CodeNotSupported, "node %s does not support creating volumes", c.cfg.Name)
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
		if t := r.spec(a).task(a.Task); a.Stage != stageTerminal && t != nil &&
			slices.ContainsFunc(t.Volumes, func(v api.VolumeRequest) bool { return v.Source == volume }) {
			return api.InstanceName(a.Job, a.Task, a.Slot)
		}
	}
	return ""
}
