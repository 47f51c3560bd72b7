package rest

import (
	"context"
	"net/http"

	"cube/api"
)

// trustRoutes returns the routes for machines and keys. The endpoints also require api.CapOperator for any operation on
// servers.
func (h *handler) trustRoutes() []Route {
	return []Route{{
		Pattern: "GET /v1/trust", summary: "Get the root certificate and invitations",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "trust.read",
		handler: readAll(h, h.cluster.TrustStatus),
	}, {
		Pattern: "GET /v1/trust/waiting", summary: "List machines that are waiting to join",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "node.list",
		query: "stale:boolean", neverBlocks: true,
		handler: listAll(h, h.cluster.WaitingMachines),
	}, {
		Pattern: "POST /v1/trust/accept", summary: "Accept a machine",
		Capability: api.CapNode, Scope: ScopeCluster, Action: "machine.accept", extendsAccess: true,
		handler: writeBody("", withoutID(h.cluster.AcceptMachine)),
	}, {
		Pattern: "POST /v1/trust/invitations", summary: "Create a machine invitation",
		Capability: api.CapNode, Scope: ScopeCluster, Action: "machine.invite", extendsAccess: true,
		handler: writeOptions("", withoutID(h.cluster.InviteMachines)),
	}, {
		Pattern: "POST /v1/trust/invitations/{id}/revoke", summary: "Revoke a machine invitation",
		Capability: api.CapNode, Scope: ScopeCluster, Action: "machine.uninvite",
		signature: api.Cluster.RevokeNodeInvitation,
		handler: write(func(ctx context.Context, r *http.Request, m api.WriteMeta) (*api.NodeInvitation, error) {
			return h.cluster.RevokeNodeInvitation(ctx, param(r, "id"), m)
		}),
	}, {
		Pattern: "POST /v1/trust/rotate", summary: "Replace the root certificate",
		Capability: api.CapOperator, Scope: ScopeCluster, Action: "trust.rotate",
		signature: api.Cluster.RotateRoot,
		handler: write(func(ctx context.Context, _ *http.Request, m api.WriteMeta) (*api.TrustStatus, error) {
			return h.cluster.RotateRoot(ctx, m)
		}),
	}, {
		Pattern: "GET /v1/trust/recovery-key", summary: "Get the recovery key",
		Capability: api.CapOperator, Scope: ScopeCluster, Action: "trust.recovery-key", sensitive: true,
		signature: api.Cluster.RecoveryKey,
		handler:   h.unindexedRead(func(ctx context.Context) (any, error) { return h.cluster.RecoveryKey(ctx) }),
	}}
}

// TrustStatus implements api.Admissions.
func (c *Client) TrustStatus(ctx context.Context, q api.Query) (*api.TrustStatus, api.ReadMeta, error) {
	return get[*api.TrustStatus](ctx, c, "/v1/trust", q)
}

// WaitingMachines implements api.Admissions.
func (c *Client) WaitingMachines(ctx context.Context, q api.Query) ([]api.WaitingMachine, api.ReadMeta, error) {
	return get[[]api.WaitingMachine](ctx, c, "/v1/trust/waiting", q)
}

// AcceptMachine implements api.Admissions.
func (c *Client) AcceptMachine(ctx context.Context, r api.AcceptRequest, w api.WriteMeta) (*api.WaitingMachine, error) {
	return post[*api.WaitingMachine](ctx, c, "/v1/trust/accept", r, w)
}

// InviteMachines implements api.Admissions.
func (c *Client) InviteMachines(ctx context.Context, r api.NodeInvitationRequest,
	w api.WriteMeta) (*api.NewNodeInvitation, error) {
	return post[*api.NewNodeInvitation](ctx, c, "/v1/trust/invitations", r, w)
}

// RevokeNodeInvitation implements api.Admissions.
func (c *Client) RevokeNodeInvitation(ctx context.Context, id string, w api.WriteMeta) (*api.NodeInvitation, error) {
	return post[*api.NodeInvitation](ctx, c, expand("/v1/trust/invitations/{id}/revoke", id), struct{}{}, w)
}

// RotateRoot implements api.Admissions.
func (c *Client) RotateRoot(ctx context.Context, w api.WriteMeta) (*api.TrustStatus, error) {
	return post[*api.TrustStatus](ctx, c, "/v1/trust/rotate", struct{}{}, w)
}

// RecoveryKey implements api.Admissions.
func (c *Client) RecoveryKey(ctx context.Context) (*api.RecoveryKey, error) {
	v, _, err := get[*api.RecoveryKey](ctx, c, "/v1/trust/recovery-key", api.Query{})
	return v, err
}
