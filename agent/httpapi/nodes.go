package httpapi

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
		Pattern: "GET /v1/operator/network", summary: "Get the settings of the private network",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "network.read",
		handler: read(h, "", func(ctx context.Context, _ string, q api.Query) (*api.Network, api.ReadMeta, error) {
			return h.cluster.Network(ctx, q)
		}),
	}, {
		Pattern: "POST /v1/operator/network", summary: "Change the settings of the private network",
		Capability: api.CapOperator, Scope: ScopeCluster, Action: "network.set",
		handler: writeBody("", withoutID(h.cluster.SetNetwork)),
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
		Pattern: "POST /v1/nodes/{id}/rename", summary: "Rename a node",
		Capability: api.CapNode, Scope: ScopeCluster, Action: "node.rename",
		handler: writeBody("id", h.cluster.RenameNode),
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
