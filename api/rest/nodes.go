package rest

import (
	"context"

	"github.com/go-chi/chi/v5"

	"cube/api"
)

// eligibilityBody is the body of POST /v1/nodes/ID/eligibility. Eligible is required.
type eligibilityBody struct {
	Eligible *bool
	Reason   string `json:",omitempty"`
}

func (h *handler) nodeRoutes(r chi.Router) {
	r.Get("/nodes", listAll(h, h.cluster.ListNodes))
	r.Get("/nodes/{id}", read(h, "id", h.cluster.Node))
	r.Get("/nodes/{id}/allocations", list(h, "id", h.cluster.NodeAllocations))
	r.Post("/nodes/{id}/eligibility", writeBody("id", h.setEligibility))
	r.Post("/nodes/{id}/remove", writeOptions("id", h.cluster.RemoveNode))
	r.Get("/nodes/{id}/drain", read(h, "id", h.cluster.NodeDrain))
	r.Post("/nodes/{id}/drain", writeOptions("id", h.cluster.DrainNode))
	r.Post("/nodes/{id}/drain/cancel", writeOptions("id", h.cluster.CancelDrain))
	r.Get("/refused-clients", listAll(h, h.cluster.RefusedClients))
	r.Get("/usage", h.usage)
}

func (h *handler) setEligibility(ctx context.Context, id string, in eligibilityBody,
	m api.WriteMeta) (*api.NodeView, error) {
	if in.Eligible == nil {
		return nil, api.Errorf(api.CodeInvalid, `Eligible is required: send {"Eligible": true} or {"Eligible": false}`)
	}
	return h.cluster.SetNodeEligibility(ctx, id, api.EligibilityRequest{Eligible: *in.Eligible, Reason: in.Reason}, m)
}

// ListNodes implements api.Nodes.
func (c *Client) ListNodes(ctx context.Context, q api.Query) ([]*api.NodeView, api.ReadMeta, error) {
	return get[[]*api.NodeView](ctx, c, path("nodes"), q)
}

// Node implements api.Nodes.
func (c *Client) Node(ctx context.Context, id string, q api.Query) (*api.NodeView, api.ReadMeta, error) {
	return get[*api.NodeView](ctx, c, path("nodes", id), q)
}

// NodeAllocations implements api.Nodes.
func (c *Client) NodeAllocations(ctx context.Context, id string, q api.Query) ([]*api.Allocation, api.ReadMeta, error) {
	return get[[]*api.Allocation](ctx, c, path("nodes", id, "allocations"), q)
}

// RemoveNode implements api.Nodes.
func (c *Client) RemoveNode(ctx context.Context, id string, r api.NodeRemoval, w api.WriteMeta) (*api.NodeView, error) {
	return post[*api.NodeView](ctx, c, path("nodes", id, "remove"), r, w)
}

// SetNodeEligibility implements api.Nodes.
func (c *Client) SetNodeEligibility(ctx context.Context, id string, r api.EligibilityRequest,
	w api.WriteMeta) (*api.NodeView, error) {
	return post[*api.NodeView](ctx, c, path("nodes", id, "eligibility"),
		eligibilityBody{Eligible: &r.Eligible, Reason: r.Reason}, w)
}

// RefusedClients implements api.Nodes.
func (c *Client) RefusedClients(ctx context.Context, q api.Query) ([]api.RefusedClient, api.ReadMeta, error) {
	return get[[]api.RefusedClient](ctx, c, path("refused-clients"), q)
}

// DrainNode implements api.Drains.
func (c *Client) DrainNode(ctx context.Context, id string, r api.DrainRequest, w api.WriteMeta) (*api.NodeView, error) {
	return post[*api.NodeView](ctx, c, path("nodes", id, "drain"), r, w)
}

// CancelDrain implements api.Drains.
func (c *Client) CancelDrain(ctx context.Context, id string, r api.CancelDrainRequest,
	w api.WriteMeta) (*api.NodeView, error) {
	return post[*api.NodeView](ctx, c, path("nodes", id, "drain", "cancel"), r, w)
}

// NodeDrain implements api.Drains.
func (c *Client) NodeDrain(ctx context.Context, id string, q api.Query) (*api.DrainStatus, api.ReadMeta, error) {
	return get[*api.DrainStatus](ctx, c, path("nodes", id, "drain"), q)
}
