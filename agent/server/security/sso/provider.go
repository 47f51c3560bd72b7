package sso

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/hashicorp/go-hclog"
	"golang.org/x/oauth2"
	"golang.org/x/time/rate"

	"cube/api"
	"cube/internal/lib/httpio"
)

const (
	requestTimeout = 20 * time.Second
	maxResponse    = 1 << 20          // in bytes; a large set of keys has a twentieth of that
	maxConnections = 16               // to one provider, whatever strangers send
	fetchInterval  = 2 * time.Second  // between requests for the keys, and after a failed discovery
	refreshAfter   = 10 * time.Minute // until then, a key that the provider has withdrawn may still be accepted
)

// Provider is an oidc block of the cluster's settings.
type Provider api.OIDCProvider

// forPipelines reports whether the provider identifies CI pipelines. Otherwise, it identifies people.
func (p Provider) forPipelines() bool { return p.Audience != "" }

// DialFunc opens a TCP connection.
type DialFunc = func(ctx context.Context, addr string) (net.Conn, error)

// remote talks to a provider. It only does so when somebody signs in, so nothing else depends on the provider.
type remote struct {
	Provider
	client, keyClient *http.Client
	now               func() time.Time
	logger            hclog.Logger
	warnings          rate.Sometimes

	mu      sync.Mutex // guards the fields below, and is held during a discovery
	latest  *discovery // nil if it has failed
	expires time.Time
}

// discovery is what a provider says about itself.
type discovery struct {
	endpoint oauth2.Endpoint
	scopes   []string
	verifier *oidc.IDTokenVerifier
}

func newRemote(p Provider, dial DialFunc, now func() time.Time, logger hclog.Logger) *remote {
	next := &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: &tls.Config{RootCAs: p.CA.Pool()},
		DisableKeepAlives: true, MaxConnsPerHost: maxConnections, TLSHandshakeTimeout: requestTimeout,
		DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) { return dial(ctx, addr) }}
	client := func(limit rate.Limit) *http.Client {
		return &http.Client{Timeout: requestTimeout, CheckRedirect: httpio.NoRedirects,
			Transport: transport{next, rate.NewLimiter(limit, 1), strings.HasPrefix(p.Issuer, "http:")}}
	}
	// Each wrong signature makes the library fetch the keys again. Concurrent callers share one request. So with the
	// rate limit, a flood of wrong signatures only delays the use of a new key.
	return &remote{Provider: p, client: client(rate.Inf), keyClient: client(rate.Every(fetchInterval)), now: now,
		logger: logger, warnings: rate.Sometimes{Interval: fetchInterval}}
}

func (r *remote) discover(ctx context.Context) (*discovery, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Now().After(r.expires) {
		var err error
		r.latest, err = r.fetchDiscovery(context.WithoutCancel(ctx)) // Others wait for the result.
		r.expires = time.Now().Add(refreshAfter)
		if err != nil {
			r.expires = time.Now().Add(fetchInterval)
			r.warn(err)
		}
	}
	if r.latest == nil {
		return nil, r.unavailable()
	}
	return r.latest, nil
}

func (r *remote) fetchDiscovery(ctx context.Context) (*discovery, error) {
	p, err := oidc.NewProvider(oidc.ClientContext(ctx, r.client), r.Issuer)
	if err != nil {
		return nil, err
	}
	page, err := url.Parse(p.Endpoint().AuthURL)
	protected := err == nil && api.IsProtectedURL(page)
	if r.ClientID != "" && !protected {
		return nil, errors.New("the provider's authorization_endpoint is not an https:// URL")
	}
	var supported struct {
		Scopes []string `json:"scopes_supported"`
	}
	if err := p.Claims(&supported); err != nil {
		return nil, err
	}
	scopes := r.Scopes
	if scopes == nil { // Some providers refuse a scope that they don't know.
		scopes = slices.DeleteFunc([]string{"email", "profile", "groups"}, func(scope string) bool {
			return !slices.Contains(supported.Scopes, scope)
		})
	}
	config := &oidc.Config{ClientID: r.ClientID + r.Audience, Now: r.now} // A provider has only one of the two.
	return &discovery{endpoint: p.Endpoint(), scopes: append([]string{oidc.ScopeOpenID}, scopes...),
		verifier: p.VerifierContext(oidc.ClientContext(context.Background(), r.keyClient), config)}, nil
}

// verify checks an ID token's signature, issuer, audience and lifetime.
func (r *remote) verify(ctx context.Context, idToken string) (claims, error) {
	d, err := r.discover(ctx)
	if err != nil {
		return nil, err
	}
	_, err = d.verifier.Verify(ctx, idToken)
	if _, expired := errors.AsType[*oidc.TokenExpiredError](err); expired {
		return nil, api.Errorf(api.CodeUnauthenticated, "the ID token has expired: get a new one, and check the clocks")
	}
	if err != nil {
		r.warn(err)
		if strings.Contains(err.Error(), "signature: fetching keys") { // The library doesn't wrap this error.
			return nil, r.unavailable()
		}
		return nil, api.Errorf(api.CodeUnauthenticated, "the ID token of provider %q %s", r.Name,
			r.flawOf(readClaims(idToken)))
	}
	return readClaims(idToken), nil
}

// flawOf explains why the library has refused a token, whose errors have no types.
func (r *remote) flawOf(c claims) string {
	number, _ := c["nbf"].(json.Number)
	notBefore, _ := number.Int64()
	switch {
	case c == nil:
		return "is missing or is no signed JWT: turn on OpenID Connect for the client, without encryption"
	case c.text("iss") != r.Issuer:
		return fmt.Sprintf("has the issuer %.100q: check issuer in the settings", c.text("iss"))
	case !c.has("aud", r.ClientID+r.Audience):
		return fmt.Sprintf("is meant for %.100q: check client_id in the settings", strings.Join(c.values("aud"), " "))
	case notBefore > r.now().Unix():
		return "is not valid yet: check the clocks"
	}
	return "is not signed with a key that the provider publishes, or is malformed. The leader's log has details"
}

// warn logs the details of a failure, which are not for strangers.
func (r *remote) warn(err error) {
	r.warnings.Do(func() {
		r.logger.Warn("single sign-on failed", "provider", r.Name, "error", fmt.Sprintf("%.300q", err))
	})
}

func (r *remote) unavailable() error {
	return api.Errorf(api.CodeUnavailable, "provider %q is unavailable: try again later, or ask an administrator for an invitation. The leader's log says why", r.Name)
}

// transport limits where requests go, how often they are sent, and the size of their responses.
type transport struct {
	next     http.RoundTripper
	limiter  *rate.Limiter
	loopback bool // the issuer is on this machine
}

func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	allowedLoopback := t.loopback && api.IsLoopbackURL(r.URL)
	if r.URL.Scheme != "https" && !allowedLoopback {
		return nil, errors.New("the provider must use https://")
	}
	if err := t.limiter.Wait(r.Context()); err != nil {
		return nil, err
	}
	response, err := t.next.RoundTrip(r)
	if err == nil {
		response.Body = http.MaxBytesReader(nil, response.Body, maxResponse)
	}
	return response, err
}
