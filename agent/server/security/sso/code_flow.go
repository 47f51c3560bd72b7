package sso

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"net/url"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"cube/api"
)

const (
	attemptLabel    = "sso attempt"
	pastePrefix     = "cli-"           // of a state; the web UI then shows the callback instead of using it
	attemptLifetime = 15 * time.Minute // enough to find a phone for the second factor
	codeLifetime    = time.Minute      // the web UI uses its code at once
)

// attempt is the state of one authorization code flow. Its caller keeps it, sealed, as api.SSOAttempt.Verifier. So it
// survives a change of leader, takes no memory, and makes the callback useless in any other browser.
type attempt struct {
	Provider string
	// Redirect names the provider, so that one provider's code is never sent to another (RFC 9700, section 4.4.2.2).
	Redirect           string
	State, Nonce, PKCE string
	Browser            bool
	Expires            time.Time
}

// StartSSO implements api.SSO.
func (s *Service) StartSSO(ctx context.Context, r api.SSOStart) (*api.SSOAttempt, error) {
	key, err := s.keyring.ClusterKey()
	if err != nil {
		return nil, err
	}
	// Any user of a computer can listen on its loopback ports, and so finish a sign-in that returns there.
	ui := s.uiURL()
	paste := ui != "" && !r.Browser
	if paste {
		r.Origin = ui
	}
	if err := s.checkOrigin(r.Origin, ui); err != nil {
		return nil, err
	}
	a := attempt{Provider: r.Provider, Redirect: r.Origin + "/sso/" + r.Provider, State: rand.Text(),
		Nonce: rand.Text(), PKCE: oauth2.GenerateVerifier(), Browser: r.Browser,
		Expires: s.replica.Time().Add(attemptLifetime)}
	if paste {
		a.State = pastePrefix + a.State
	}
	if r.Browser || paste {
		a.Redirect = r.Origin + "/ui/sso/" + r.Provider
	}
	_, client, err := s.clientFor(ctx, a)
	if err != nil {
		return nil, err
	}
	encoded, err := json.Marshal(a)
	if err != nil {
		return nil, err
	}
	return &api.SSOAttempt{State: a.State, Paste: paste,
		URL:      client.AuthCodeURL(a.State, oidc.Nonce(a.Nonce), oauth2.S256ChallengeOption(a.PKCE)),
		Verifier: base64.RawURLEncoding.EncodeToString(key.Seal(attemptLabel, encoded))}, nil
}

// uiURL returns "" only if the UI has no host, so that an outage of the edges doesn't allow loopback addresses.
func (s *Service) uiURL() string {
	snapshot := s.replica.Snapshot()
	if host := snapshot.UIHost().Host; host != "" {
		return cmp.Or(s.ingress.UIURL(snapshot), "https://"+host)
	}
	return ""
}

// checkOrigin keeps a stranger from having somebody's code sent to them, even if the provider would allow it.
// A loopback address only serves a cluster whose UI has no host.
func (s *Service) checkOrigin(origin, ui string) error {
	if ui != "" {
		// Other ports of the UI's host may belong to tasks. A load balancer has the default port.
		if origin == ui || origin == "https://"+s.replica.Snapshot().UIHost().Host {
			return nil
		}
		return api.Errorf(api.CodeInvalid, "single sign-on cannot return to %.80q: open the UI at %s", origin, ui)
	}
	if u, err := url.Parse(origin); err == nil && origin == u.Scheme+"://"+u.Host && api.IsLoopbackURL(u) {
		return nil
	}
	return api.Errorf(api.CodeInvalid,
		"single sign-on cannot return to %.80q: give the UI a host in the ui block of the settings", origin)
}

func (s *Service) clientFor(ctx context.Context, a attempt) (*remote, *oauth2.Config, error) {
	p, err := s.provider(a.Provider)
	if err != nil {
		return nil, nil, err
	}
	if p.ClientID == "" {
		return nil, nil, api.Errorf(api.CodeInvalid, "provider %q is for pipelines: choose one for people", p.Name)
	}
	d, err := p.discover(ctx)
	if err != nil {
		return nil, nil, err
	}
	return p, &oauth2.Config{ClientID: p.ClientID, ClientSecret: string(p.ClientSecret), Endpoint: d.endpoint,
		Scopes: d.scopes, RedirectURL: a.Redirect}, nil
}

// FinishSSO implements api.SSO.
func (s *Service) FinishSSO(ctx context.Context, r api.SSOFinish, w api.WriteMeta) (_ *api.IssuedToken, err error) {
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	defer func() { s.recordFailure(w, err) }()
	a, err := s.openAttempt(r.Verifier)
	if err != nil {
		return nil, err
	}
	p, client, err := s.clientFor(ctx, a)
	if err != nil {
		return nil, err
	}
	code, err := a.codeIn(r.Callback, p.Issuer)
	if err != nil {
		return nil, err
	}
	c, err := p.redeem(ctx, client, code, a)
	if err != nil {
		return nil, err
	}
	if a.Browser {
		return s.issue(ctx, p.Provider, c, api.TokenCode, codeLifetime, w)
	}
	return s.issue(ctx, p.Provider, c, api.TokenSSO, api.BrowserLifetime, w)
}

func errOtherAttempt() error {
	return api.Errorf(api.CodeUnauthenticated, "this sign-in has expired or was started somewhere else: start again")
}

func (s *Service) openAttempt(verifier string) (a attempt, _ error) {
	key, err := s.keyring.ClusterKey()
	if err != nil {
		return a, err
	}
	sealed, err := base64.RawURLEncoding.DecodeString(verifier)
	if err != nil {
		return a, errOtherAttempt()
	}
	encoded, err := key.Open(attemptLabel, sealed)
	if err != nil {
		return a, errOtherAttempt()
	}
	if err := json.Unmarshal(encoded, &a); err != nil || s.replica.Time().After(a.Expires) {
		return a, errOtherAttempt()
	}
	return a, nil
}

// codeIn returns the authorization code in a callback, if that belongs to the attempt.
func (a attempt) codeIn(callback, issuer string) (string, error) {
	u, err := url.Parse(callback)
	if err != nil || !strings.HasPrefix(callback, a.Redirect+"?") {
		return "", errOtherAttempt()
	}
	q := u.Query()
	if q.Get("state") != a.State || cmp.Or(q.Get("iss"), issuer) != issuer {
		return "", errOtherAttempt()
	}
	if q.Get("code") == "" {
		return "", api.Errorf(api.CodeUnauthenticated, "provider %q did not sign you in: %.200q", a.Provider,
			cmp.Or(q.Get("error_description"), q.Get("error")))
	}
	return q.Get("code"), nil
}

// redeem exchanges an authorization code for verified claims.
func (r *remote) redeem(ctx context.Context, client *oauth2.Config, code string, a attempt) (claims, error) {
	answer, err := client.Exchange(oidc.ClientContext(ctx, r.client), code, oauth2.VerifierOption(a.PKCE))
	if err != nil {
		r.warn(err)
		if refusal, ok := errors.AsType[*oauth2.RetrieveError](err); ok && refusal.ErrorCode != "" {
			return nil, api.Errorf(api.CodeUnauthenticated, "provider %q refused the sign-in (%.40q): start again, or check the client's ID and secret", r.Name, refusal.ErrorCode)
		}
		return nil, r.unavailable()
	}
	idToken, _ := answer.Extra("id_token").(string)
	c, err := r.verify(ctx, idToken)
	if err == nil && c.text("nonce") != a.Nonce { // A provider may ignore PKCE.
		return nil, errOtherAttempt()
	}
	return c, err
}
