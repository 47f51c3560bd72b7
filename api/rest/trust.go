package rest

import (
	"context"

	"cube/api"
)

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
