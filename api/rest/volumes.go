package rest

import (
	"context"
	"io"
	"net/http"

	"cube/api"
)

// ListVolumes returns the volumes of all nodes, sorted by name and node. [api.Query.Prefix] applies to volume names.
func (c *Client) ListVolumes(ctx context.Context, q api.Query) ([]*api.VolumeView, api.ReadMeta, error) {
	return get[[]*api.VolumeView](ctx, c, "/v1/volumes", q)
}

// CreateVolume creates a volume on a node and blocks until tasks can use it. It returns [api.CodeUnavailable] unless
// the node is ready and connected, and [api.CodeConflict] if the node already has a volume with the same name.
func (c *Client) CreateVolume(ctx context.Context, o api.VolumeOrder, w api.WriteMeta) (*api.VolumeView, error) {
	return post[*api.VolumeView](ctx, c, "/v1/volumes", o, w)
}

// DeleteVolume moves a volume to its node's trash. It returns [api.CodeConflict], without changing anything, if the
// volume is in use or is defined in the node's configuration. Deleting data needs consent.
func (c *Client) DeleteVolume(ctx context.Context, name string, r api.VolumeRemoval,
	w api.WriteMeta) (*api.VolumeView, error) {
	return post[*api.VolumeView](ctx, c, expand("/v1/volumes/{name}/delete", name), r, w)
}

// ReleaseVolume deletes a volume's bindings so that the bound slots can start on other nodes, where the data will be
// different. It returns [api.CodeConflict] if the volume is in use. It works even if the node no longer exists.
func (c *Client) ReleaseVolume(ctx context.Context, name string, on api.VolumeLocation,
	w api.WriteMeta) (*api.VolumeView, error) {
	return post[*api.VolumeView](ctx, c, expand("/v1/volumes/{name}/release", name), on, w)
}

// HandOverVolume gives a volume and its backups to another job. It returns [api.CodeConflict] if the volume is in use.
func (c *Client) HandOverVolume(ctx context.Context, name string, r api.VolumeHandover,
	w api.WriteMeta) (*api.VolumeView, error) {
	return post[*api.VolumeView](ctx, c, expand("/v1/volumes/{name}/handover", name), r, w)
}

// MoveVolume starts moving a volume and its data to another node. Instances using the volume are stopped. If the same
// move is already in progress, MoveVolume returns the existing move.
func (c *Client) MoveVolume(ctx context.Context, name string, r api.VolumeMoveRequest,
	w api.WriteMeta) (*api.VolumeMove, error) {
	return post[*api.VolumeMove](ctx, c, expand("/v1/volumes/{name}/move", name), r, w)
}

// CancelVolumeMove cancels a move. It returns [api.CodeConflict] if the move is already past the copying stage.
func (c *Client) CancelVolumeMove(ctx context.Context, name string, from api.VolumeLocation,
	w api.WriteMeta) (*api.VolumeMove, error) {
	return post[*api.VolumeMove](ctx, c, expand("/v1/volumes/{name}/move/cancel", name), from, w)
}

// ListVolumeMoves returns active and recent moves, oldest first.
func (c *Client) ListVolumeMoves(ctx context.Context, q api.Query) ([]*api.VolumeMove, api.ReadMeta, error) {
	return get[[]*api.VolumeMove](ctx, c, "/v1/volume-moves", q)
}

// RecoverVolume starts a move that gives a volume's instances another copy of it. What they have now goes to the trash,
// which needs consent.
func (c *Client) RecoverVolume(ctx context.Context, name string, r api.VolumeRecovery,
	w api.WriteMeta) (*api.VolumeMove, error) {
	return post[*api.VolumeMove](ctx, c, expand("/v1/volumes/{name}/recover", name), r, w)
}

// ImportVolume starts a move that fills a volume with the files from UploadVolume, which must follow within a minute. A
// volume with a job in its name need not exist. Existing data goes to the trash, which needs consent.
func (c *Client) ImportVolume(ctx context.Context, name string, to api.VolumeLocation,
	w api.WriteMeta) (*api.VolumeMove, error) {
	return post[*api.VolumeMove](ctx, c, expand("/v1/volumes/{name}/import", name), to, w)
}

// UploadVolume sends the files of an import, as a tar archive that begins with "." and is compressed with gzip. The
// move has the outcome.
func (c *Client) UploadVolume(ctx context.Context, move string, archive io.Reader, w api.WriteMeta) error {
	header := http.Header{"Content-Type": {"application/octet-stream"}}
	setMeta(header, w)
	resp, err := c.send(ctx, http.MethodPut, expand("/v1/volume-moves/{id}/data", move), header, archive)
	if err != nil {
		return err
	}
	return resp.Body.Close()
}
