package rest

import (
	"context"

	"cube/api"
)

// TrustStatus describes the cluster's root CA and the machines that it has admitted.
func (c *Client) TrustStatus(ctx context.Context, q api.Query) (*api.TrustStatus, api.ReadMeta, error) {
	return get[*api.TrustStatus](ctx, c, "/v1/trust", q)
}

// WaitingMachines lists the machines that are waiting to be accepted. It never blocks.
func (c *Client) WaitingMachines(ctx context.Context, q api.Query) ([]api.WaitingMachine, api.ReadMeta, error) {
	return get[[]api.WaitingMachine](ctx, c, "/v1/trust/waiting", q)
}

// AcceptMachine admits the waiting machine that displays the given code. It returns [api.CodeNotFound] if there is
// none, and [api.CodeConflict] if the machine requested a different role.
func (c *Client) AcceptMachine(ctx context.Context, r api.AcceptRequest, w api.WriteMeta) (*api.WaitingMachine, error) {
	return post[*api.WaitingMachine](ctx, c, "/v1/trust/accept", r, w)
}

// InviteMachines returns an invitation with which machines can join without being accepted one by one.
func (c *Client) InviteMachines(ctx context.Context, r api.NodeInvitationRequest,
	w api.WriteMeta) (*api.NewNodeInvitation, error) {
	return post[*api.NewNodeInvitation](ctx, c, "/v1/trust/invitations", r, w)
}

// RevokeNodeInvitation revokes an invitation from [Client.InviteMachines]. Machines that have used it remain members.
func (c *Client) RevokeNodeInvitation(ctx context.Context, id string, w api.WriteMeta) (*api.NodeInvitation, error) {
	return post[*api.NodeInvitation](ctx, c, expand("/v1/trust/invitations/{id}/revoke", id), struct{}{}, w)
}

// RotateRoot replaces the root CA. It does not wait for members to renew their certificates.
func (c *Client) RotateRoot(ctx context.Context, w api.WriteMeta) (*api.TrustStatus, error) {
	return post[*api.TrustStatus](ctx, c, "/v1/trust/rotate", struct{}{}, w)
}

// RecoveryKey returns the key that another cluster needs to restore this one's backups with their secrets.
func (c *Client) RecoveryKey(ctx context.Context) (*api.RecoveryKey, error) {
	v, _, err := get[*api.RecoveryKey](ctx, c, "/v1/trust/recovery-key", api.Query{})
	return v, err
}
