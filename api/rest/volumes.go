package rest

import (
	"context"
	"io"
	"net/http"

	"cube/api"
)

// ListVolumes implements api.Volumes.
func (c *Client) ListVolumes(ctx context.Context, q api.Query) ([]*api.VolumeView, api.ReadMeta, error) {
	return get[[]*api.VolumeView](ctx, c, "/v1/volumes", q)
}

// CreateVolume implements api.Volumes.
func (c *Client) CreateVolume(ctx context.Context, o api.VolumeOrder, w api.WriteMeta) (*api.VolumeView, error) {
	return post[*api.VolumeView](ctx, c, "/v1/volumes", o, w)
}

// DeleteVolume implements api.Volumes.
func (c *Client) DeleteVolume(ctx context.Context, name string, r api.VolumeRemoval,
	w api.WriteMeta) (*api.VolumeView, error) {
	return post[*api.VolumeView](ctx, c, expand("/v1/volumes/{name}/delete", name), r, w)
}

// ReleaseVolume implements api.Volumes.
func (c *Client) ReleaseVolume(ctx context.Context, name string, on api.VolumeLocation,
	w api.WriteMeta) (*api.VolumeView, error) {
	return post[*api.VolumeView](ctx, c, expand("/v1/volumes/{name}/release", name), on, w)
}

// MoveVolume implements api.Volumes.
func (c *Client) MoveVolume(ctx context.Context, name string, r api.VolumeMoveRequest,
	w api.WriteMeta) (*api.VolumeMove, error) {
	return post[*api.VolumeMove](ctx, c, expand("/v1/volumes/{name}/move", name), r, w)
}

// CancelVolumeMove implements api.Volumes.
func (c *Client) CancelVolumeMove(ctx context.Context, name string, from api.VolumeLocation,
	w api.WriteMeta) (*api.VolumeMove, error) {
	return post[*api.VolumeMove](ctx, c, expand("/v1/volumes/{name}/move/cancel", name), from, w)
}

// ListVolumeMoves implements api.Volumes.
func (c *Client) ListVolumeMoves(ctx context.Context, q api.Query) ([]*api.VolumeMove, api.ReadMeta, error) {
	return get[[]*api.VolumeMove](ctx, c, "/v1/volume-moves", q)
}

// RecoverVolume implements api.Volumes.
func (c *Client) RecoverVolume(ctx context.Context, name string, r api.VolumeRecovery,
	w api.WriteMeta) (*api.VolumeMove, error) {
	return post[*api.VolumeMove](ctx, c, expand("/v1/volumes/{name}/recover", name), r, w)
}

// ImportVolume implements api.Volumes.
func (c *Client) ImportVolume(ctx context.Context, name string, to api.VolumeLocation,
	w api.WriteMeta) (*api.VolumeMove, error) {
	return post[*api.VolumeMove](ctx, c, expand("/v1/volumes/{name}/import", name), to, w)
}

// UploadVolume implements api.Volumes.
func (c *Client) UploadVolume(ctx context.Context, move string, archive io.Reader, w api.WriteMeta) error {
	header := http.Header{"Content-Type": {"application/octet-stream"}}
	setMeta(header, w)
	resp, err := c.send(ctx, http.MethodPut, expand("/v1/volume-moves/{id}/data", move), header, archive)
	if err != nil {
		return err
	}
	return resp.Body.Close()
}
