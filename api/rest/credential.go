package rest

import (
	"net/http"
	"net/url"

	"cube/api"
	"cube/internal/lib/identity"
)

// Credential holds a secret and the information needed to verify the server before the secret is sent.
type Credential struct {
	Secret  string              // a token or an invitation; empty for the requests of api.SSO
	Pin     string              // identifies the cluster's root certificate
	Rotated func(newPin string) // optional; see identity.ClientTLS
	// Fallbacks lists other servers (host:port) to try if the client cannot connect to its address.
	Fallbacks []string
}

// NewTokenClient is like NewClient, but authenticates with a token. It always uses TLS, regardless of the address's
// scheme, and only sends requests to a server of the credential's cluster. The default port is 5556, because port 5555
// is normally not reachable from other machines.
func NewTokenClient(address string, credential Credential) (*Client, error) {
	c, err := newClient(address, "5556")
	if err != nil {
		return nil, err
	}
	if c.dialer.socket != "" {
		return nil, api.Errorf(api.CodeInvalid, "tokens are only sent over TLS: use a host name instead of %s", address)
	}
	c.address = (&url.URL{Scheme: "https", Host: c.dialer.host}).String()
	c.dialer.tls = identity.ClientTLS(credential.Pin, credential.Rotated)
	c.dialer.fallbacks = credential.Fallbacks
	exact := &dialer{host: c.dialer.host, tls: c.dialer.tls}
	c.http.Transport = bearerTransport{secret: credential.Secret, next: c.http.Transport,
		exact: &http.Transport{DialContext: exact.dial, DisableKeepAlives: true}}
	return c, nil
}

type bearerTransport struct {
	secret string
	next   http.RoundTripper
	exact  http.RoundTripper // never falls back to another server
}

func (t bearerTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	if t.secret != "" {
		r.Header.Set("Authorization", "Bearer "+t.secret)
	}
	// This request removes whichever server receives it, so it must not fall back to another server.
	if r.URL.Path == "/v1/operator/leave" {
		return t.exact.RoundTrip(r)
	}
	return t.next.RoundTrip(r)
}

// WithToken returns a transport that adds a token to each request. next must verify the server.
func WithToken(next http.RoundTripper, secret string) http.RoundTripper {
	return bearerTransport{secret: secret, next: next, exact: next}
}
