package rest

import (
	"context"

	"cube/api"
)

func (h *handler) volumeRoutes() []Route {
	return []Route{{
		Pattern: "GET /v1/volumes", summary: "List volumes",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "volume.list",
		handler: listAll(h, h.cluster.ListVolumes),
	}, {
		Pattern: "POST /v1/volumes", summary: "Create a volume",
		Capability: api.CapRun, Scope: ScopeFiltered, Action: "volume.create",
		body:    requiredBody,
		handler: writeOptions("", withoutID(h.cluster.CreateVolume)),
	}, {
		Pattern: "POST /v1/volumes/{name}/delete", summary: "Delete a volume",
		Capability: api.CapRun, Scope: ScopeFiltered, Action: "volume.delete",
		handler: writeOptions("name", h.cluster.DeleteVolume),
	}, {
		Pattern: "POST /v1/volumes/{name}/release", summary: "Release a volume's bindings",
		Capability: api.CapRun, Scope: ScopeFiltered, Action: "volume.release",
		handler: writeOptions("name", h.cluster.ReleaseVolume),
	}, {
		Pattern: "POST /v1/volumes/{name}/move", summary: "Move a volume to another node",
		Capability: api.CapRun, Scope: ScopeFiltered, Action: "volume.move",
		body:    requiredBody,
		handler: writeOptions("name", h.cluster.MoveVolume),
	}, {
		Pattern: "POST /v1/volumes/{name}/move/cancel", summary: "Cancel a volume move",
		Capability: api.CapRun, Scope: ScopeFiltered, Action: "volume.move.cancel",
		handler: writeOptions("name", h.cluster.CancelVolumeMove),
	}, {
		Pattern: "GET /v1/volume-moves", summary: "List volume moves",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "volume.list",
		handler: listAll(h, h.cluster.ListVolumeMoves),
	}}
}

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
