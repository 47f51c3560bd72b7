// Package sso exchanges the ID tokens of OpenID providers for Cube's own tokens. Those remember which grants the claims
// have matched, and never renew. Roles, revocation and the audit log belong to package access.
//
// Strangers can call every endpoint. They cause no write to the Raft log, and no request to a host that a configured
// issuer has not named.
package sso

import (
	"context"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/agent/server/core/audit"
	"cube/agent/server/core/keyring"
	"cube/agent/server/core/replica"
	"cube/agent/server/network/ingress"
	"cube/agent/server/security/access"
	"cube/api"
	"cube/api/brief"
	"cube/internal/protocol/identity"
)

const (
	pipelineLifetime = time.Hour // enough for a build and a deployment
	tokensPerMinute  = 60        // for one holder; each is a write
	maxName          = 200       // in bytes; it is stored with every change
)

// Service implements api.SSO. It is safe for concurrent use.
type Service struct {
	replica *replica.Replica
	keyring *keyring.Service
	audit   *audit.Service
	ingress *ingress.Service
	access  *access.Service
	dial    DialFunc
	logger  hclog.Logger
	issued  identity.Attempts // by holder

	mu      sync.Mutex
	remotes []*remote // the last result of providers; guarded by mu
}

// New returns the service. It contacts no provider.
func New(r *replica.Replica, keyring *keyring.Service, audit *audit.Service, ingress *ingress.Service,
	access *access.Service, dial DialFunc, logger hclog.Logger) *Service {
	return &Service{replica: r, keyring: keyring, audit: audit, ingress: ingress, access: access, dial: dial,
		logger: logger}
}

// providers returns those of the current settings. One that hasn't changed keeps its keys and its limits.
func (s *Service) providers() (all []*remote) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, block := range s.keyring.Settings(s.replica.Snapshot()).OIDC {
		p := Provider(block)
		if i := slices.IndexFunc(s.remotes, func(r *remote) bool { return reflect.DeepEqual(r.Provider, p) }); i >= 0 {
			all = append(all, s.remotes[i])
		} else {
			all = append(all, newRemote(p, s.dial, s.replica.Time, s.logger))
		}
	}
	s.remotes = all
	return all
}

// ListSSOProviders implements api.SSO.
func (s *Service) ListSSOProviders(context.Context) ([]api.SSOProvider, error) {
	list := []api.SSOProvider{}
	for _, p := range s.providers() {
		if p.ClientID != "" {
			list = append(list, api.SSOProvider{Name: p.Name})
		}
	}
	return list, nil
}

func (s *Service) provider(name string) (*remote, error) {
	for _, p := range s.providers() {
		if p.Name == name {
			return p, nil
		}
	}
	return nil, api.Errorf(api.CodeNotFound,
		"provider %.40q not found: check the name, or add an oidc block with 'cube settings apply'", name)
}

// CheckGrantee refuses a set of claims that names an unknown provider, that nobody can match, or that strangers could.
func (s *Service) CheckGrantee(who string) error {
	if !api.IsClaimSet(who) {
		return nil
	}
	set, err := api.ParseClaimSet(who)
	if err != nil {
		return err
	}
	p, err := s.provider(set.Provider)
	if err != nil {
		return err
	}
	if err := p.checkPossible(set); err != nil {
		return err
	}
	return p.checkNarrow(set)
}

// ExchangeIDToken implements api.SSO.
func (s *Service) ExchangeIDToken(ctx context.Context, r api.IDTokenExchange,
	w api.WriteMeta) (_ *api.IssuedToken, err error) {
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	defer func() { s.recordFailure(w, err) }()
	unverified := readClaims(r.IDToken)
	if unverified == nil {
		return nil, api.Errorf(api.CodeUnauthenticated, "the ID token is malformed: it must be a signed JWT")
	}
	for _, p := range s.providers() {
		if !p.forPipelines() {
			continue
		}
		if unverified.text("iss") == p.Issuer && unverified.has("aud", p.Audience) {
			c, err := p.verify(ctx, r.IDToken)
			if err != nil {
				return nil, err
			}
			return s.issue(ctx, p.Provider, c, api.TokenSSO, pipelineLifetime, w)
		}
	}
	return nil, api.Errorf(api.CodeUnauthenticated, "no oidc block of the settings has the issuer %.100q and the audience %.100q",
		unverified.text("iss"), strings.Join(unverified.values("aud"), " "))
}

// recordFailure audits a failed authentication. The entry has nothing from the request, so that repetitions merge.
func (s *Service) recordFailure(w api.WriteMeta, err error) {
	if w.Audit != nil && api.CodeOf(err) == api.CodeUnauthenticated {
		s.audit.RecordRefusal(api.AuditEntry{Action: "authenticate", From: w.Audit.From,
			Detail: "single sign-on failed"})
	}
}

// issue returns a token for verified claims, if they match a grant.
func (s *Service) issue(ctx context.Context, p Provider, c claims, kind api.TokenKind, lifetime time.Duration,
	w api.WriteMeta) (*api.IssuedToken, error) {
	if c.text("sub") == "" {
		return nil, api.Errorf(api.CodeUnauthenticated, "the ID token has no subject")
	}
	matched, suspended := s.matchingSubjects(p, c)
	id := access.Identity{Name: brief.Text(p.nameOf(c), maxName), Matched: matched, Unverified: p.unverifiedNamesOf(c),
		Subject: api.OIDCProvider(p).HolderSubject(c.text("sub"))}
	if len(matched) == 0 && suspended != "" {
		return nil, api.Errorf(api.CodeForbidden, "the grant for %s was made when provider %q had another issuer or purpose", suspended, p.Name).
			WithHint("Ask an administrator to grant the role again")
	}
	if len(matched) == 0 {
		return nil, p.noGrantError(c)
	}
	recentTokens := s.issued.Add(id.Subject, time.Now())
	if recentTokens > tokensPerMinute {
		return nil, api.Errorf(api.CodeBusy, "%s has signed in too often: try again in a minute", id.Name)
	}
	return s.access.IssueTo(ctx, id, kind, lifetime, w)
}

// matchingSubjects returns the subjects of the grants that the claims match, and the grantee of a suspended one.
func (s *Service) matchingSubjects(p Provider, c claims) (subjects []string, suspended string) {
	for _, g := range s.replica.Snapshot().Grants(s.replica.Time()) {
		set, err := api.ParseClaimSet(g.Who)
		if err != nil {
			continue
		}
		if set.Provider != p.Name || !c.match(set) {
			continue
		}
		if g.Subject == api.OIDCProvider(p).GrantSubject(g.Who) {
			subjects = append(subjects, g.Subject)
		} else {
			suspended = g.Who
		}
	}
	return slices.Compact(subjects), suspended
}
