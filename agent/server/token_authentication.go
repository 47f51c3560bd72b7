package server

import (
	"context"
	"crypto/subtle"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/identity"
)

const (
	tokenIDLength = 16 // A token's ID is a prefix of its hash.
	// loginRenewalInterval is the minimum interval between renewals of a login token, each of which writes a log entry.
	loginRenewalInterval = 24 * time.Hour
)

// Authenticate returns the token or invitation with the given secret. All invalid secrets get the same error.
func (s *Server) Authenticate(ctx context.Context, secret string) (api.Token, error) {
	t, err := s.authenticateHash(ctx, identity.HashToken(secret))
	if t.Kind == api.TokenCode {
		return api.Token{}, api.AuthenticationRequired()
	}
	return t, err
}

// AuthenticateCode is like Authenticate, but only accepts the codes that browsers sign in with.
func (s *Server) AuthenticateCode(ctx context.Context, code string) (api.Token, error) {
	t, err := s.authenticateHash(ctx, identity.HashSignInCode(code))
	if err == nil && t.Kind != api.TokenCode {
		return api.Token{}, api.AuthenticationRequired()
	}
	return t, err
}

func (s *Server) tokenWithHash(hash string) (api.Token, bool) {
	t, valid := s.machine.Snapshot().Token(hash[:tokenIDLength], time.Now())
	return t.Token, subtle.ConstantTimeCompare([]byte(t.Hash), []byte(hash)) == 1 && valid
}

// UseToken revalidates a token and must be called right before a request is served. The second check is needed because
// the server that authenticated the request may have missed a revocation. On the leader, UseToken also extends the
// lifetime of a login token.
func (s *Server) UseToken(id string) error {
	t, valid := s.machine.Snapshot().Token(id, time.Now())
	if !valid {
		return api.AuthenticationRequired()
	}
	due := t.Kind == api.TokenLogin && time.Until(t.Expires) < api.LoginLifetime-loginRenewalInterval
	if due && s.leadership.Load() != nil {
		// If this fails, the next request tries again.
		_, _ = s.proposer.apply(&fsm.RenewLogin{ID: id}, loopOrigin("logins"))
	}
	return nil
}
