package httpapi

import (
	"context"
	"net/http"

	"cube/api"
	"cube/internal/lib/httpio"
)

// trustRoutes returns the routes for machines and keys. The endpoints also require api.CapOperator for any operation on
// servers.
func (h *handler) trustRoutes(service api.Admissions) []Route {
	return []Route{{
		Pattern: "GET /v1/trust", summary: "Get the root certificate and invitations",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "trust.read",
		handler: readAll(h, service.TrustStatus),
	}, {
		Pattern: "GET /v1/trust/waiting", summary: "List machines that are waiting to join",
		Capability: api.CapRead, Scope: ScopeFiltered, Action: "node.list",
		query: "stale:boolean", neverBlocks: true,
		handler: listAll(h, service.WaitingMachines),
	}, {
		Pattern: "POST /v1/trust/accept", summary: "Accept a machine",
		Capability: api.CapNode, Scope: ScopeCluster, Action: "machine.accept", extendsAccess: true,
		handler: writeBody("", withoutID(service.AcceptMachine)),
	}, {
		Pattern: "POST /v1/trust/invitations", summary: "Create a machine invitation",
		Capability: api.CapNode, Scope: ScopeCluster, Action: "machine.invite", extendsAccess: true,
		handler: writeOptions("", withoutID(service.InviteMachines)),
	}, {
		Pattern: "POST /v1/trust/invitations/{id}/revoke", summary: "Revoke a machine invitation",
		Capability: api.CapNode, Scope: ScopeCluster, Action: "machine.uninvite",
		signature: service.RevokeNodeInvitation,
		handler: write(func(ctx context.Context, r *http.Request, m api.WriteMeta) (*api.NodeInvitation, error) {
			return service.RevokeNodeInvitation(ctx, httpio.Param(r, "id"), m)
		}),
	}, {
		Pattern: "POST /v1/trust/rotate", summary: "Replace the root certificate",
		Capability: api.CapOperator, Scope: ScopeCluster, Action: "trust.rotate",
		signature: service.RotateRoot,
		handler: write(func(ctx context.Context, _ *http.Request, m api.WriteMeta) (*api.TrustStatus, error) {
			return service.RotateRoot(ctx, m)
		}),
	}, {
		Pattern: "GET /v1/trust/recovery-key", summary: "Get the recovery key",
		Capability: api.CapOperator, Scope: ScopeCluster, Action: "trust.recovery-key", sensitive: true,
		signature: service.RecoveryKey,
		handler:   h.unindexedRead(func(r *http.Request) (any, error) { return service.RecoveryKey(r.Context()) }),
	}}
}
