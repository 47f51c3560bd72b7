package access

import (
	"context"

	"cube/agent/server/core/replica"
	"cube/api"
	"cube/fsm"
	"cube/internal/protocol/identity"
)

// InviteUser implements api.Tokens.
func (s *Service) InviteUser(ctx context.Context, r api.TokenRequest, w api.WriteMeta) (*api.IssuedToken, error) {
	if err := r.Complete(api.TokenInvitation); err != nil {
		return nil, err
	}
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	// An invitation gives access to all of a user's roles, and that access could outlast the caller's own role.
	if api.PermissionsFrom(ctx).MayGrant(api.Grant{}) != nil {
		return nil, api.Errorf(api.CodeForbidden, "only administrators whose role doesn't expire can invite people")
	}
	kind, secret := api.TokenInvitation, identity.NewInvitation(s.keyring.RootPin()).String()
	if r.Browser {
		kind, secret = api.TokenCode, identity.NewSignInCode()
	}
	t := s.newToken(kind, r.Name, secret, r.For, w)
	before := s.replica.Snapshot()
	if r.Role != "" || r.Namespace != "" {
		offer, err := s.newGrant(ctx, api.GrantRequest{Who: t.Holder(), Role: r.Role, Namespace: r.Namespace}, w)
		if err != nil {
			return nil, err
		}
		t.Offer = &offer
	} else if len(before.GrantsOf(t.Subject(), s.replica.Time())) == 0 {
		return nil, api.Errorf(api.CodeInvalid, "%s has no role yet: specify a role, such as -role viewer", r.Name)
	}
	issued, err := s.issueToken(ctx, &fsm.IssueToken{Token: t}, secret, w)
	if err != nil {
		return nil, err
	}
	issued.Existing, issued.Revoked = s.splitByValidity(s.tokensOf(before, t.Subject()))
	return issued, nil
}

// Login implements api.Tokens.
func (s *Service) Login(ctx context.Context, w api.WriteMeta) (*api.IssuedToken, error) {
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	caller, _ := api.CallerFrom(ctx)
	invitation, valid := s.replica.Snapshot().Token(caller.TokenID, s.replica.Time())
	if caller.TokenID != "" && !valid {
		return nil, api.AuthenticationRequired() // A concurrent request has used the invitation.
	}
	if invitation.Kind != api.TokenInvitation {
		return nil, api.Errorf(api.CodeInvalid, "to log in, send an invitation as the bearer token")
	}
	secret := identity.NewToken(s.keyring.RootPin())
	t := s.newToken(api.TokenLogin, invitation.Name, secret, api.LoginLifetime, w)
	t.CreatedBy = invitation.CreatedBy
	return s.issueToken(ctx, &fsm.IssueToken{Token: t, Invitation: invitation.ID}, secret, w)
}

// Logout implements api.Tokens.
func (s *Service) Logout(ctx context.Context, w api.WriteMeta) error {
	if err := s.replica.CheckWrite(w); err != nil {
		return err
	}
	caller, _ := api.CallerFrom(ctx)
	if caller.Task {
		return api.Errorf(api.CodeInvalid, "a task's token cannot be revoked: to end it, stop its instance")
	}
	if caller.TokenID == "" {
		return api.Errorf(api.CodeInvalid, "this request has no token to revoke")
	}
	_, err := s.replica.Apply(&fsm.RevokeTokens{Subject: caller.Subject, ID: caller.TokenID}, replica.UserOrigin(w))
	return err
}

// CreateCode implements api.Tokens.
func (s *Service) CreateCode(ctx context.Context, r api.CodeRequest, w api.WriteMeta) (*api.IssuedToken, error) {
	if err := r.Complete(); err != nil {
		return nil, err
	}
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	caller, _ := api.CallerFrom(ctx)
	secret := identity.NewSignInCode()
	code := s.newToken(api.TokenCode, caller.Name, secret, r.For, w)
	code.ActsAs = caller.Subject
	code.Owner = caller.Owner
	code.Parent = caller.TokenID
	parent, _ := s.replica.Snapshot().Token(code.Parent, code.CreatedAt)
	code.Matched = parent.Matched
	code.Unverified = parent.Unverified
	return s.issueToken(ctx, &fsm.IssueToken{Token: code}, secret, w)
}

// SignIn implements api.Tokens.
func (s *Service) SignIn(ctx context.Context, w api.WriteMeta) (*api.IssuedToken, error) {
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	caller, _ := api.CallerFrom(ctx)
	snapshot := s.replica.Snapshot()
	code, valid := snapshot.Token(caller.TokenID, s.replica.Time())
	if !valid || code.Kind != api.TokenCode {
		return nil, api.AuthenticationRequired() // A concurrent request has used the code.
	}
	secret := identity.NewToken(s.keyring.RootPin())
	t := s.newToken(api.TokenBrowser, code.Name, secret, api.BrowserLifetime, w)
	t.CreatedBy = code.CreatedBy
	t.ActsAs = code.ActsAs
	t.Owner = code.Owner
	t.Parent = code.Parent
	t.Matched = code.Matched
	t.Unverified = code.Unverified
	if parent, ok := snapshot.Token(code.Parent, t.CreatedAt); ok && parent.Expires.Before(t.Expires) {
		t.Expires = parent.Expires
	}
	return s.issueToken(ctx, &fsm.IssueToken{Token: t, Invitation: code.ID}, secret, w)
}
