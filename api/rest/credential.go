package rest

import (
	"net/http"
	"net/url"

	"cube/api"
	"cube/internal/protocol/identity"
)

// Credential holds a secret and the information needed to verify the server before the secret is sent.
type Credential struct {
	Secret  string              // a token or an invitation; empty for the requests of api.SSO
	Pin     string              // identifies the cluster's root certificate; defaults to the one in the token
	Rotated func(newPin string) // optional; called if the cluster has replaced its root certificate
	// Fallbacks lists other servers (host:port) to try after those in the client's address.
	Fallbacks []string
	// Reread, if set, returns the current secret. It is called when a server answers api.CodeTokenReplaced.
	Reread func() (string, error)
}

// NewTokenClient is like [Connect], but takes any credential, and makes only one attempt at each request. It always
// uses TLS, regardless of the address's scheme, and only sends requests to a server of the credential's cluster.
func NewTokenClient(address string, credential Credential) (*Client, error) {
	c, hosts, err := newClient(address, "5556") // Port 5555 is normally not reachable from other machines.
	if err != nil {
		return nil, err
	}
	if c.dialer.socket != "" {
		return nil, api.Errorf(api.CodeInvalid, "tokens are only sent over TLS: use a host name instead of %s", address)
	}
	if credential.Pin == "" {
		credential.Pin, err = identity.TokenPin(credential.Secret)
		if err != nil {
			return nil, api.Errorf(api.CodeInvalid, "%w", err)
		}
	}
	c.address = (&url.URL{Scheme: "https", Host: c.dialer.host}).String()
	c.dialer.tls = identity.ClientTLS(credential.Pin, credential.Rotated)
	list := newServerList(c.dialer.tls, append(hosts, credential.Fallbacks...)...)
	pooled := newTransport(list.dial)
	firstServer := newServerList(c.dialer.tls, hosts[0])
	exact := &http.Transport{DialContext: firstServer.dial, DisableKeepAlives: true}
	bearer := bearerTransport{secret: credential.Secret, next: pooled, exact: exact}
	if len(list.servers) > 1 {
		bearer.next = &failoverTransport{list: list, next: pooled}
	}
	c.http.Transport = bearer
	if credential.Reread != nil {
		c.http.Transport = newRereadingTransport(bearer, credential.Reread)
	}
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
