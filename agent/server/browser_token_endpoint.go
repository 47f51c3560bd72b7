package server

import (
	"cmp"
	"context"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/identity"
)

// CreateCode implements api.Tokens.
func (s *Server) CreateCode(ctx context.Context, r api.CodeRequest, w api.WriteMeta) (*api.IssuedToken, error) {
	if err := cmp.Or(r.Complete(), s.checkWrite(w)); err != nil {
		return nil, err
	}
	caller, _ := api.CallerFrom(ctx)
	secret := identity.NewSignInCode()
	code := s.newToken(api.TokenCode, caller.Name, secret, r.For, w)
	code.ActsAs = caller.Subject
	code.Owner = caller.Owner
	code.Parent = caller.TokenID
	return s.issueToken(ctx, &fsm.IssueToken{Token: code}, secret, w)
}

// SignIn implements api.Tokens.
func (s *Server) SignIn(ctx context.Context, w api.WriteMeta) (*api.IssuedToken, error) {
	if err := s.checkWrite(w); err != nil {
		return nil, err
	}
	caller, _ := api.CallerFrom(ctx)
	snapshot := s.machine.Snapshot()
	code, valid := snapshot.Token(caller.TokenID, time.Now())
	if !valid || code.Kind != api.TokenCode {
		return nil, api.AuthenticationRequired() // A concurrent request has used the code.
	}
	secret := identity.NewToken(s.RootPin())
	t := s.newToken(api.TokenBrowser, code.Name, secret, api.BrowserLifetime, w)
	t.CreatedBy = code.CreatedBy
	t.ActsAs = code.ActsAs
	t.Owner = code.Owner
	t.Parent = code.Parent
	if parent, ok := snapshot.Token(code.Parent, t.CreatedAt); ok && parent.Expires.Before(t.Expires) {
		t.Expires = parent.Expires
	}
	return s.issueToken(ctx, &fsm.IssueToken{Token: t, Invitation: code.ID}, secret, w)
}
