package rest

import (
	"context"
	"net/http"

	"cube/api"
)

// eligibilityBody is the body of POST /v1/nodes/ID/eligibility. Eligible is required.
type eligibilityBody struct {
	Eligible *bool
	Reason   string `json:",omitempty"`
}

func (h *handler) nodeRoutes(r *router) {
	r.handle(routeNodes, listAll(h, h.cluster.ListNodes))
	r.handle(routeNodeMap, h.nodeMap)
	r.handle(routeNode, read(h, "id", h.cluster.Node))
	r.handle(routeNodeAllocs, list(h, "id", h.cluster.NodeAllocations))
	r.handle(routeEligibility, writeBody("id", h.setEligibility))
	r.handle(routeRemoveNode, writeOptions("id", h.cluster.RemoveNode))
	r.handle(routeDrainStatus, read(h, "id", h.cluster.NodeDrain))
	r.handle(routeDrain, writeOptions("id", h.cluster.DrainNode))
	r.handle(routeCancelDrain, writeOptions("id", h.cluster.CancelDrain))
	r.handle(routeRefused, listAll(h, h.cluster.RefusedClients))
	r.handle(routeUsage, h.usage)
}

func (h *handler) nodeMap(w http.ResponseWriter, r *http.Request) {
	job := api.CanonicalName(r.URL.Query().Get("job"))
	readAll(h, func(ctx context.Context, q api.Query) (*api.NodeMap, api.ReadMeta, error) {
		return h.cluster.NodeMap(ctx, job, q)
	})(w, r)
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
	return get[[]*api.NodeView](ctx, c, routeNodes.path(), q)
}

// NodeMap implements api.Nodes.
func (c *Client) NodeMap(ctx context.Context, job string, q api.Query) (*api.NodeMap, api.ReadMeta, error) {
	v := queryValues(q)
	v.Set("job", job)
	return get[*api.NodeMap](ctx, c, routeNodeMap.path()+"?"+v.Encode(), api.Query{})
}

// Node implements api.Nodes.
func (c *Client) Node(ctx context.Context, id string, q api.Query) (*api.NodeView, api.ReadMeta, error) {
	return get[*api.NodeView](ctx, c, routeNode.path(id), q)
}

// NodeAllocations implements api.Nodes.
func (c *Client) NodeAllocations(ctx context.Context, id string, q api.Query) ([]*api.Allocation, api.ReadMeta, error) {
	return get[[]*api.Allocation](ctx, c, routeNodeAllocs.path(id), q)
}

// RemoveNode implements api.Nodes.
func (c *Client) RemoveNode(ctx context.Context, id string, r api.NodeRemoval, w api.WriteMeta) (*api.NodeView, error) {
	return post[*api.NodeView](ctx, c, routeRemoveNode.path(id), r, w)
}

// SetNodeEligibility implements api.Nodes.
func (c *Client) SetNodeEligibility(ctx context.Context, id string, r api.EligibilityRequest,
	w api.WriteMeta) (*api.NodeView, error) {
	return post[*api.NodeView](ctx, c, routeEligibility.path(id),
		eligibilityBody{Eligible: &r.Eligible, Reason: r.Reason}, w)
}

// RefusedClients implements api.Nodes.
func (c *Client) RefusedClients(ctx context.Context, q api.Query) ([]api.RefusedClient, api.ReadMeta, error) {
	return get[[]api.RefusedClient](ctx, c, routeRefused.path(), q)
}

// DrainNode implements api.Drains.
func (c *Client) DrainNode(ctx context.Context, id string, r api.DrainRequest, w api.WriteMeta) (*api.NodeView, error) {
	return post[*api.NodeView](ctx, c, routeDrain.path(id), r, w)
}

// CancelDrain implements api.Drains.
func (c *Client) CancelDrain(ctx context.Context, id string, r api.CancelDrainRequest,
	w api.WriteMeta) (*api.NodeView, error) {
	return post[*api.NodeView](ctx, c, routeCancelDrain.path(id), r, w)
}

// NodeDrain implements api.Drains.
func (c *Client) NodeDrain(ctx context.Context, id string, q api.Query) (*api.DrainStatus, api.ReadMeta, error) {
	return get[*api.DrainStatus](ctx, c, routeDrainStatus.path(id), q)
}
