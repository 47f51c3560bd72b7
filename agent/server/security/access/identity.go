package access

import (
	"context"
	"slices"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/protocol/identity"
)

// Identity is a person or pipeline that a provider has identified.
type Identity struct {
	Name, Subject string   // see api.Caller
	Matched       []string // see api.Token; must not be empty
	Unverified    []string // see api.Token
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
	t.Unverified = id.Unverified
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
		return snapshot.GrantsOfToken(t.Token, now)
	}
	return nil
}

// signOnSubjects returns the subjects that belong to a person who uses single sign-on. own has those of the person's
// tokens. held has those of the grants that the person may have used. Nothing records earlier sign-ins, so held covers
// each grant of the provider that doesn't name somebody else. Both are empty unless who names such a person.
func (s *Service) signOnSubjects(who string) (own, held []string) {
	snapshot := s.replica.Snapshot()
	person, err := api.ParseClaimSet(who)
	// An unknown provider is no error. A removed provider may be added again, together with its sign-ins.
	provider, _ := snapshot.Settings().Provider(person.Provider)
	if err != nil || !person.IsPerson() {
		return nil, nil
	}
	claim := person.Claims[0]
	if claim.Name == "sub" {
		own = append(own, provider.HolderSubject(claim.Value))
	}
	for _, t := range snapshot.Tokens(s.replica.Time()) {
		named := t.Name == person.String() || slices.Contains(t.Unverified, person.String())
		if named && !slices.Contains(own, t.Subject()) {
			own = append(own, t.Subject())
		}
	}
	another := func(c api.Claim) bool { return c.Name == claim.Name && c.Value != claim.Value }
	for _, g := range snapshot.Grants(time.Time{}) {
		set, err := api.ParseClaimSet(g.Who)
		if err != nil {
			continue
		}
		if set.Provider == person.Provider && !slices.ContainsFunc(set.Claims, another) {
			held = append(held, g.Subject)
		}
	}
	return own, slices.Compact(held)
}
