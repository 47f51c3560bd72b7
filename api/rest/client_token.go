package rest

import (
	"net/http"
	"net/url"

	"cube/api"
	"cube/internal/identity"
)

// Credential is a secret together with the means to verify the servers that may see it.
type Credential struct {
	Secret  string              // a token or an invitation
	Pin     string              // identifies the cluster's root certificate
	Rotated func(newPin string) // optional; see identity.ClientTLS
}

// NewTokenClient is like NewClient, but authenticates with a token. It always uses TLS, whatever the address's scheme,
// and only sends requests to a server of the credential's cluster. The default port is 5556, because port 5555 is
// normally not reachable from other machines.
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
	c.http.Transport = bearerTransport{credential.Secret, c.http.Transport}
	return c, nil
}

type bearerTransport struct {
	secret string
	next   http.RoundTripper
}

func (t bearerTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+t.secret)
	return t.next.RoundTrip(r)
}
