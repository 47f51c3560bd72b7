package rest

import (
	"context"

	"github.com/go-chi/chi/v5"

	"cube/api"
)

func (h *handler) volumeRoutes(r chi.Router) {
	r.Get("/volumes", listAll(h, h.cluster.ListVolumes))
	r.Post("/volumes", writeOptions("", withoutID(h.cluster.CreateVolume)))
	r.Post("/volumes/{name}/delete", writeOptions("name", h.cluster.DeleteVolume))
	r.Post("/volumes/{name}/release", writeOptions("name", h.cluster.ReleaseVolume))
	r.Post("/volumes/{name}/move", writeOptions("name", h.cluster.MoveVolume))
	r.Post("/volumes/{name}/move/cancel", writeOptions("name", h.cluster.CancelVolumeMove))
	r.Get("/volume-moves", listAll(h, h.cluster.ListVolumeMoves))
}

// ListVolumes implements api.Volumes.
func (c *Client) ListVolumes(ctx context.Context, q api.Query) ([]*api.VolumeView, api.ReadMeta, error) {
	return get[[]*api.VolumeView](ctx, c, path("volumes"), q)
}

// CreateVolume implements api.Volumes.
func (c *Client) CreateVolume(ctx context.Context, o api.VolumeOrder, w api.WriteMeta) (*api.VolumeView, error) {
	return post[*api.VolumeView](ctx, c, path("volumes"), o, w)
}

// DeleteVolume implements api.Volumes.
func (c *Client) DeleteVolume(ctx context.Context, name string, r api.VolumeRemoval,
	w api.WriteMeta) (*api.VolumeView, error) {
	return post[*api.VolumeView](ctx, c, path("volumes", name, "delete"), r, w)
}

// ReleaseVolume implements api.Volumes.
func (c *Client) ReleaseVolume(ctx context.Context, name string, on api.VolumeLocation,
	w api.WriteMeta) (*api.VolumeView, error) {
	return post[*api.VolumeView](ctx, c, path("volumes", name, "release"), on, w)
}

// MoveVolume implements api.Volumes.
func (c *Client) MoveVolume(ctx context.Context, name string, r api.VolumeMoveRequest,
	w api.WriteMeta) (*api.VolumeMove, error) {
	return post[*api.VolumeMove](ctx, c, path("volumes", name, "move"), r, w)
}

// CancelVolumeMove implements api.Volumes.
func (c *Client) CancelVolumeMove(ctx context.Context, name string, from api.VolumeLocation,
	w api.WriteMeta) (*api.VolumeMove, error) {
	return post[*api.VolumeMove](ctx, c, path("volumes", name, "move", "cancel"), from, w)
}

// ListVolumeMoves implements api.Volumes.
func (c *Client) ListVolumeMoves(ctx context.Context, q api.Query) ([]*api.VolumeMove, api.ReadMeta, error) {
	return get[[]*api.VolumeMove](ctx, c, path("volume-moves"), q)
}
