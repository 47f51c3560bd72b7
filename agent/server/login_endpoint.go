package server

import (
	"cmp"
	"context"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/identity"
)

// InviteUser implements api.Tokens.
func (s *Server) InviteUser(ctx context.Context, r api.TokenRequest, w api.WriteMeta) (*api.IssuedToken, error) {
	if err := cmp.Or(r.Complete(api.TokenInvitation), s.checkWrite(w)); err != nil {
		return nil, err
	}
	// An invitation gives access to all of a user's roles, and that access could outlast the caller's own role.
	if api.PermissionsFrom(ctx).MayGrant(api.Grant{}) != nil {
		return nil, api.Errorf(api.CodeForbidden, "only administrators whose role doesn't expire can invite people")
	}
	kind, secret := api.TokenInvitation, identity.NewInvitation(s.RootPin()).String()
	if r.Browser {
		kind, secret = api.TokenCode, identity.NewSignInCode()
	}
	t := s.newToken(kind, r.Name, secret, r.For, w)
	before := s.machine.Snapshot()
	if r.Role != "" || r.Namespace != "" {
		offer, err := s.newGrant(ctx, api.GrantRequest{Who: t.Holder(), Role: r.Role, Namespace: r.Namespace}, w)
		if err != nil {
			return nil, err
		}
		t.Offer = &offer
	} else if len(before.GrantsOf(t.Subject(), time.Now())) == 0 {
		return nil, api.Errorf(api.CodeInvalid, "%s has no role yet: specify a role, such as -role viewer", r.Name)
	}
	issued, err := s.issueToken(ctx, &fsm.IssueToken{Token: t}, secret, w)
	if err != nil {
		return nil, err
	}
	issued.Existing, issued.Revoked = s.splitByValidity(tokensOf(before, t.Subject()))
	return issued, nil
}

// Login implements api.Tokens.
func (s *Server) Login(ctx context.Context, w api.WriteMeta) (*api.IssuedToken, error) {
	if err := s.checkWrite(w); err != nil {
		return nil, err
	}
	caller, _ := api.CallerFrom(ctx)
	invitation, valid := s.machine.Snapshot().Token(caller.TokenID, time.Now())
	if caller.TokenID != "" && !valid {
		return nil, api.AuthenticationRequired() // A concurrent request has used the invitation.
	}
	if invitation.Kind != api.TokenInvitation {
		return nil, api.Errorf(api.CodeInvalid, "to log in, send an invitation as the bearer token")
	}
	secret := identity.NewToken(s.RootPin())
	t := s.newToken(api.TokenLogin, invitation.Name, secret, api.LoginLifetime, w)
	t.CreatedBy = invitation.CreatedBy
	return s.issueToken(ctx, &fsm.IssueToken{Token: t, Invitation: invitation.ID}, secret, w)
}

// Logout implements api.Tokens.
func (s *Server) Logout(ctx context.Context, w api.WriteMeta) error {
	if err := s.checkWrite(w); err != nil {
		return err
	}
	caller, _ := api.CallerFrom(ctx)
	if caller.TokenID == "" {
		return api.Errorf(api.CodeInvalid, "this request has no token to revoke")
	}
	_, err := s.proposer.apply(&fsm.RevokeTokens{Subject: caller.Subject, ID: caller.TokenID}, userOrigin(w))
	return err
}
