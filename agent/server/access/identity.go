package access

import (
	"context"
	"slices"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/lib/identity"
)

// Identity is a person or pipeline that a provider has identified.
type Identity struct {
	Name, Subject string   // see api.Caller
	Matched       []string // see api.Token; must not be empty
}

// CheckClaimsWith sets the function that can refuse the grantee of a grant. Call it before the server runs.
func (s *Service) CheckClaimsWith(check func(who string) error) { s.checkClaims = check }

// IssueTo returns a new api.TokenSSO or api.TokenCode. The audit log names the identity as the caller.
func (s *Service) IssueTo(ctx context.Context, id Identity, kind api.TokenKind, lifetime time.Duration,
	w api.WriteMeta) (*api.IssuedToken, error) {
	w.Who = id.Name
	if w.Audit != nil {
		w.Audit = new(*w.Audit)
		w.Audit.Who = id.Name
	}
	secret := identity.NewToken(s.keyring.RootPin())
	if kind == api.TokenCode {
		secret = identity.NewSignInCode()
	}
	t := s.newToken(kind, id.Name, secret, lifetime, w)
	t.ActsAs = id.Subject
	t.Matched = id.Matched
	return s.issueToken(ctx, &fsm.IssueToken{Token: t}, secret, w)
}

// grantsOf returns a caller's grants. Two tokens of one identity may differ in them, as their claims did.
func (s *Service) grantsOf(c api.Caller) []api.Grant {
	snapshot, now := s.replica.Snapshot(), s.replica.Time()
	if c.Task {
		return s.taskGrants(c)
	}
	if !c.SSO {
		return snapshot.GrantsOf(c.Subject, now)
	}
	if t, valid := snapshot.Token(c.TokenID, now); valid {
		return s.withTrustedProviders(snapshot.GrantsOfToken(t.Token, now))
	}
	return nil
}

// withTrustedProviders deletes the grants whose provider has been removed, because it can no longer be trusted.
func (s *Service) withTrustedProviders(grants []api.Grant) []api.Grant {
	return slices.DeleteFunc(grants, func(g api.Grant) bool { return s.checkClaims(g.Who) != nil })
}
