package client

import (
	"context"
	"io"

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
	case api.VolumeMake, api.VolumeAccept:
		if err := c.checkNameUnmounted(ctx, change.Name); err != nil {
			return nil, err
		}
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

// ReceiveVolume implements api.Worker.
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
