package rest

import (
	"context"
	"net/http"

	"cube/api"
)

func (h *handler) trustRoutes(r *router) {
	r.handle(routeTrust, readAll(h, h.cluster.TrustStatus))
	r.handle(routeWaiting, listAll(h, h.cluster.WaitingMachines))
	r.handle(routeAccept, writeBody("", withoutID(h.cluster.AcceptMachine)))
	r.handle(routeInvite, writeOptions("", withoutID(h.cluster.InviteMachines)))
	r.handle(routeUninvite,
		write(func(ctx context.Context, r *http.Request, m api.WriteMeta) (*api.NodeInvitation, error) {
			return h.cluster.RevokeNodeInvitation(ctx, param(r, "id"), m)
		}))
	r.handle(routeRotateRoot,
		write(func(ctx context.Context, _ *http.Request, m api.WriteMeta) (*api.TrustStatus, error) {
			return h.cluster.RotateRoot(ctx, m)
		}))
	r.handleAudited(routeRecoveryKey,
		h.unindexedRead(func(ctx context.Context) (any, error) { return h.cluster.RecoveryKey(ctx) }))
}

// TrustStatus implements api.Admissions.
func (c *Client) TrustStatus(ctx context.Context, q api.Query) (*api.TrustStatus, api.ReadMeta, error) {
	return get[*api.TrustStatus](ctx, c, routeTrust.path(), q)
}

// WaitingMachines implements api.Admissions.
func (c *Client) WaitingMachines(ctx context.Context, q api.Query) ([]api.WaitingMachine, api.ReadMeta, error) {
	return get[[]api.WaitingMachine](ctx, c, routeWaiting.path(), q)
}

// AcceptMachine implements api.Admissions.
func (c *Client) AcceptMachine(ctx context.Context, r api.AcceptRequest, w api.WriteMeta) (*api.WaitingMachine, error) {
	return post[*api.WaitingMachine](ctx, c, routeAccept.path(), r, w)
}

// InviteMachines implements api.Admissions.
func (c *Client) InviteMachines(ctx context.Context, r api.NodeInvitationRequest,
	w api.WriteMeta) (*api.NewNodeInvitation, error) {
	return post[*api.NewNodeInvitation](ctx, c, routeInvite.path(), r, w)
}

// RevokeNodeInvitation implements api.Admissions.
func (c *Client) RevokeNodeInvitation(ctx context.Context, id string, w api.WriteMeta) (*api.NodeInvitation, error) {
	return post[*api.NodeInvitation](ctx, c, routeUninvite.path(id), struct{}{}, w)
}

// RotateRoot implements api.Admissions.
func (c *Client) RotateRoot(ctx context.Context, w api.WriteMeta) (*api.TrustStatus, error) {
	return post[*api.TrustStatus](ctx, c, routeRotateRoot.path(), struct{}{}, w)
}

// RecoveryKey implements api.Admissions.
func (c *Client) RecoveryKey(ctx context.Context) (*api.RecoveryKey, error) {
	v, _, err := get[*api.RecoveryKey](ctx, c, routeRecoveryKey.path(), api.Query{})
	return v, err
}
