package rest

import (
	"context"

	"cube/api"
)

func (h *handler) volumeRoutes(r *router) {
	r.handle(routeVolumes, listAll(h, h.cluster.ListVolumes))
	r.handle(routeCreateVolume, writeOptions("", withoutID(h.cluster.CreateVolume)))
	r.handle(routeDeleteVolume, writeOptions("name", h.cluster.DeleteVolume))
	r.handle(routeReleaseVolume, writeOptions("name", h.cluster.ReleaseVolume))
	r.handle(routeMoveVolume, writeOptions("name", h.cluster.MoveVolume))
	r.handle(routeCancelMove, writeOptions("name", h.cluster.CancelVolumeMove))
	r.handle(routeVolumeMoves, listAll(h, h.cluster.ListVolumeMoves))
}

// ListVolumes implements api.Volumes.
func (c *Client) ListVolumes(ctx context.Context, q api.Query) ([]*api.VolumeView, api.ReadMeta, error) {
	return get[[]*api.VolumeView](ctx, c, routeVolumes.path(), q)
}

// CreateVolume implements api.Volumes.
func (c *Client) CreateVolume(ctx context.Context, o api.VolumeOrder, w api.WriteMeta) (*api.VolumeView, error) {
	return post[*api.VolumeView](ctx, c, routeCreateVolume.path(), o, w)
}

// DeleteVolume implements api.Volumes.
func (c *Client) DeleteVolume(ctx context.Context, name string, r api.VolumeRemoval,
	w api.WriteMeta) (*api.VolumeView, error) {
	return post[*api.VolumeView](ctx, c, routeDeleteVolume.path(name), r, w)
}

// ReleaseVolume implements api.Volumes.
func (c *Client) ReleaseVolume(ctx context.Context, name string, on api.VolumeLocation,
	w api.WriteMeta) (*api.VolumeView, error) {
	return post[*api.VolumeView](ctx, c, routeReleaseVolume.path(name), on, w)
}

// MoveVolume implements api.Volumes.
func (c *Client) MoveVolume(ctx context.Context, name string, r api.VolumeMoveRequest,
	w api.WriteMeta) (*api.VolumeMove, error) {
	return post[*api.VolumeMove](ctx, c, routeMoveVolume.path(name), r, w)
}

// CancelVolumeMove implements api.Volumes.
func (c *Client) CancelVolumeMove(ctx context.Context, name string, from api.VolumeLocation,
	w api.WriteMeta) (*api.VolumeMove, error) {
	return post[*api.VolumeMove](ctx, c, routeCancelMove.path(name), from, w)
}

// ListVolumeMoves implements api.Volumes.
func (c *Client) ListVolumeMoves(ctx context.Context, q api.Query) ([]*api.VolumeMove, api.ReadMeta, error) {
	return get[[]*api.VolumeMove](ctx, c, routeVolumeMoves.path(), q)
}
