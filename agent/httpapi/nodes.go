package httpapi

import (
	"context"
	"net/http"

	"cube/api"
)

// eligibilityBody is the body of POST /v1/nodes/ID/eligibility.
type eligibilityBody struct {
	Eligible *bool  // required
	Reason   string `json:",omitempty"`
}

func (h *handler) nodeRoutes(service api.Nodes) []Route {
	return []Route{{
		Pattern: "GET /v1/nodes", summary: "List nodes",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "node.list",
		handler: listAll(h, service.ListNodes),
	}, {
		Pattern: "GET /v1/operator/network", summary: "Get the settings of the private network",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "network.read",
		handler: read(h, "", func(ctx context.Context, _ string, q api.Query) (*api.Network, api.ReadMeta, error) {
			return service.Network(ctx, q)
		}),
	}, {
		Pattern: "GET /v1/map", summary: "Get a compact summary of all nodes",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "node.list",
		signature: service.NodeMap, query: "job",
		handler: h.nodeMap(service),
	}, {
		Pattern: "GET /v1/nodes/{id}", summary: "Get a node",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "node.read",
		handler: read(h, "id", service.Node),
	}, {
		Pattern: "GET /v1/nodes/{id}/allocations", summary: "List the instances on a node",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "node.read",
		query:   pagingParameters,
		handler: list(h, "id", service.NodeAllocations),
	}, {
		Pattern: "POST /v1/nodes/{id}/eligibility", summary: "Set whether a node accepts new instances",
		Capability: api.CapNode, Scope: ScopeCluster, Action: "node.eligibility",
		handler: writeBody("id", setEligibility(service)),
	}, {
		Pattern: "POST /v1/nodes/{id}/rename", summary: "Rename a node",
		Capability: api.CapNode, Scope: ScopeCluster, Action: "node.rename",
		handler: writeBody("id", service.RenameNode),
	}, {
		Pattern: "POST /v1/nodes/{id}/remove", summary: "Remove a node",
		Capability: api.CapNode, Scope: ScopeCluster, Action: "node.remove",
		handler: writeOptions("id", service.RemoveNode),
	}, {
		Pattern: "POST /v1/nodes/{id}/unlock", summary: "Release a lost node's locks on shared directories",
		Capability: api.CapNode, Scope: ScopeCluster, Action: "node.unlock",
		handler: writeOptions("id",
			func(ctx context.Context, id string, _ struct{}, m api.WriteMeta) (struct{}, error) {
				return struct{}{}, service.ReleaseWriteLocks(ctx, id, m)
			}),
	}, {
		Pattern: "GET /v1/nodes/{id}/drain", summary: "Show the progress of a drain",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "node.read",
		handler: read(h, "id", service.NodeDrain),
	}, {
		Pattern: "POST /v1/nodes/{id}/drain", summary: "Drain a node",
		Capability: api.CapNode, Scope: ScopeCluster, Action: "node.drain",
		handler: writeOptions("id", service.DrainNode),
	}, {
		Pattern: "POST /v1/nodes/{id}/drain/cancel", summary: "Cancel a drain",
		Capability: api.CapNode, Scope: ScopeCluster, Action: "node.drain.cancel",
		handler: writeOptions("id", service.CancelDrain),
	}, {
		Pattern: "GET /v1/refused-clients", summary: "List rejected clients from other clusters",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "node.list",
		query: "stale:boolean", neverBlocks: true,
		handler: listAll(h, service.RefusedClients),
	}, {
		Pattern: "POST /v1/nodes/{id}/edge", summary: "Set whether a node receives HTTPS keys",
		Capability: api.CapNode, Scope: ScopeCluster, Action: "node.edge", extendsAccess: true,
		handler: writeBody("id", service.SetEdgePermission),
	}}
}

func (h *handler) nodeMap(service api.Nodes) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		job := api.CanonicalName(r.URL.Query().Get("job"))
		readAll(h, func(ctx context.Context, q api.Query) (*api.NodeMap, api.ReadMeta, error) {
			return service.NodeMap(ctx, job, q)
		}).ServeHTTP(w, r)
	}
}

func setEligibility(service api.Nodes) writeFunc[eligibilityBody, *api.NodeView] {
	return func(ctx context.Context, id string, in eligibilityBody, m api.WriteMeta) (*api.NodeView, error) {
		if in.Eligible == nil {
			return nil, api.Errorf(api.CodeInvalid, `Eligible is required: send {"Eligible": true} or {"Eligible": false}`)
		}
		return service.SetNodeEligibility(ctx, id, api.EligibilityRequest{Eligible: *in.Eligible, Reason: in.Reason}, m)
	}
}
