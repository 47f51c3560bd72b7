package rest

import (
	"context"
	"net/http"

	"github.com/go-chi/chi/v5"

	"cube/api"
)

func (h *handler) trustRoutes(r chi.Router) {
	r.Get("/trust", readAll(h, h.cluster.TrustStatus))
	r.Get("/trust/waiting", listAll(h, h.cluster.WaitingMachines))
	r.Post("/trust/accept", writeBody("", withoutID(h.cluster.AcceptMachine)))
	r.Post("/trust/invitations", writeOptions("", withoutID(h.cluster.InviteMachines)))
	r.Post("/trust/invitations/{id}/revoke",
		write(func(ctx context.Context, r *http.Request, m api.WriteMeta) (*api.NodeInvitation, error) {
			return h.cluster.RevokeNodeInvitation(ctx, param(r, "id"), m)
		}))
	r.Post("/trust/rotate",
		write(func(ctx context.Context, _ *http.Request, m api.WriteMeta) (*api.TrustStatus, error) {
			return h.cluster.RotateRoot(ctx, m)
		}))
	r.Get("/trust/recovery-key",
		h.unindexedRead(func(ctx context.Context) (any, error) { return h.cluster.RecoveryKey(ctx) }))
}

// TrustStatus implements api.Admissions.
func (c *Client) TrustStatus(ctx context.Context, q api.Query) (*api.TrustStatus, api.ReadMeta, error) {
	return get[*api.TrustStatus](ctx, c, path("trust"), q)
}

// WaitingMachines implements api.Admissions.
func (c *Client) WaitingMachines(ctx context.Context, q api.Query) ([]api.WaitingMachine, api.ReadMeta, error) {
	return get[[]api.WaitingMachine](ctx, c, path("trust", "waiting"), q)
}

// AcceptMachine implements api.Admissions.
func (c *Client) AcceptMachine(ctx context.Context, r api.AcceptRequest, w api.WriteMeta) (*api.WaitingMachine, error) {
	return post[*api.WaitingMachine](ctx, c, path("trust", "accept"), r, w)
}

// InviteMachines implements api.Admissions.
func (c *Client) InviteMachines(ctx context.Context, r api.NodeInvitationRequest,
	w api.WriteMeta) (*api.NewNodeInvitation, error) {
	return post[*api.NewNodeInvitation](ctx, c, path("trust", "invitations"), r, w)
}

// RevokeNodeInvitation implements api.Admissions.
func (c *Client) RevokeNodeInvitation(ctx context.Context, id string, w api.WriteMeta) (*api.NodeInvitation, error) {
	return post[*api.NodeInvitation](ctx, c, path("trust", "invitations", id, "revoke"), struct{}{}, w)
}

// RotateRoot implements api.Admissions.
func (c *Client) RotateRoot(ctx context.Context, w api.WriteMeta) (*api.TrustStatus, error) {
	return post[*api.TrustStatus](ctx, c, path("trust", "rotate"), struct{}{}, w)
}

// RecoveryKey implements api.Admissions.
func (c *Client) RecoveryKey(ctx context.Context) (*api.RecoveryKey, error) {
	v, _, err := get[*api.RecoveryKey](ctx, c, path("trust", "recovery-key"), api.Query{})
	return v, err
}
