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

func (h *handler) nodeRoutes() []Route {
	return []Route{{
		Pattern: "GET /v1/nodes", summary: "List nodes",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "node.list",
		handler: listAll(h, h.cluster.ListNodes),
	}, {
		Pattern: "GET /v1/map", summary: "Get a compact summary of all nodes",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "node.list",
		signature: api.Cluster.NodeMap, query: "job",
		handler: http.HandlerFunc(h.nodeMap),
	}, {
		Pattern: "GET /v1/nodes/{id}", summary: "Get a node",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "node.read",
		handler: read(h, "id", h.cluster.Node),
	}, {
		Pattern: "GET /v1/nodes/{id}/allocations", summary: "List the instances on a node",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "node.read",
		query:   pagingParameters,
		handler: list(h, "id", h.cluster.NodeAllocations),
	}, {
		Pattern: "POST /v1/nodes/{id}/eligibility", summary: "Set whether a node accepts new instances",
		Capability: api.CapNode, Scope: ScopeCluster, Action: "node.eligibility",
		handler: writeBody("id", h.setEligibility),
	}, {
		Pattern: "POST /v1/nodes/{id}/remove", summary: "Remove a node",
		Capability: api.CapNode, Scope: ScopeCluster, Action: "node.remove",
		handler: writeOptions("id", h.cluster.RemoveNode),
	}, {
		Pattern: "GET /v1/nodes/{id}/drain", summary: "Show the progress of a drain",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "node.read",
		handler: read(h, "id", h.cluster.NodeDrain),
	}, {
		Pattern: "POST /v1/nodes/{id}/drain", summary: "Drain a node",
		Capability: api.CapNode, Scope: ScopeCluster, Action: "node.drain",
		handler: writeOptions("id", h.cluster.DrainNode),
	}, {
		Pattern: "POST /v1/nodes/{id}/drain/cancel", summary: "Cancel a drain",
		Capability: api.CapNode, Scope: ScopeCluster, Action: "node.drain.cancel",
		handler: writeOptions("id", h.cluster.CancelDrain),
	}, {
		Pattern: "GET /v1/refused-clients", summary: "List rejected clients from other clusters",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "node.list",
		query: "stale:boolean", neverBlocks: true,
		handler: listAll(h, h.cluster.RefusedClients),
	}, {
		Pattern: "GET /v1/usage", summary: "Get the resource usage of instances",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "instance.usage",
		signature: api.Cluster.Usage, query: "job:array node:array allocation:array stale:boolean",
		handler: http.HandlerFunc(h.usage),
	}}
}

func (h *handler) nodeMap(w http.ResponseWriter, r *http.Request) {
	job := api.CanonicalName(r.URL.Query().Get("job"))
	readAll(h, func(ctx context.Context, q api.Query) (*api.NodeMap, api.ReadMeta, error) {
		return h.cluster.NodeMap(ctx, job, q)
	}).ServeHTTP(w, r)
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
	return get[[]*api.NodeView](ctx, c, "/v1/nodes", q)
}

// NodeMap implements api.Nodes.
func (c *Client) NodeMap(ctx context.Context, job string, q api.Query) (*api.NodeMap, api.ReadMeta, error) {
	v := queryValues(q)
	v.Set("job", job)
	return get[*api.NodeMap](ctx, c, "/v1/map?"+v.Encode(), api.Query{})
}

// Node implements api.Nodes.
func (c *Client) Node(ctx context.Context, id string, q api.Query) (*api.NodeView, api.ReadMeta, error) {
	return get[*api.NodeView](ctx, c, expand("/v1/nodes/{id}", id), q)
}

// NodeAllocations implements api.Nodes.
func (c *Client) NodeAllocations(ctx context.Context, id string, q api.Query) ([]*api.Allocation, api.ReadMeta, error) {
	return get[[]*api.Allocation](ctx, c, expand("/v1/nodes/{id}/allocations", id), q)
}

// RemoveNode implements api.Nodes.
func (c *Client) RemoveNode(ctx context.Context, id string, r api.NodeRemoval, w api.WriteMeta) (*api.NodeView, error) {
	return post[*api.NodeView](ctx, c, expand("/v1/nodes/{id}/remove", id), r, w)
}

// SetNodeEligibility implements api.Nodes.
func (c *Client) SetNodeEligibility(ctx context.Context, id string, r api.EligibilityRequest,
	w api.WriteMeta) (*api.NodeView, error) {
	return post[*api.NodeView](ctx, c, expand("/v1/nodes/{id}/eligibility", id),
		eligibilityBody{Eligible: &r.Eligible, Reason: r.Reason}, w)
}

// RefusedClients implements api.Nodes.
func (c *Client) RefusedClients(ctx context.Context, q api.Query) ([]api.RefusedClient, api.ReadMeta, error) {
	return get[[]api.RefusedClient](ctx, c, "/v1/refused-clients", q)
}

// DrainNode implements api.Drains.
func (c *Client) DrainNode(ctx context.Context, id string, r api.DrainRequest, w api.WriteMeta) (*api.NodeView, error) {
	return post[*api.NodeView](ctx, c, expand("/v1/nodes/{id}/drain", id), r, w)
}

// CancelDrain implements api.Drains.
func (c *Client) CancelDrain(ctx context.Context, id string, r api.CancelDrainRequest,
	w api.WriteMeta) (*api.NodeView, error) {
	return post[*api.NodeView](ctx, c, expand("/v1/nodes/{id}/drain/cancel", id), r, w)
}

// NodeDrain implements api.Drains.
func (c *Client) NodeDrain(ctx context.Context, id string, q api.Query) (*api.DrainStatus, api.ReadMeta, error) {
	return get[*api.DrainStatus](ctx, c, expand("/v1/nodes/{id}/drain", id), q)
}
