package cubetest

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"

	"cube/api"
	"cube/api/rest"
)

// bearer sends requests over TLS from another machine.
type bearer struct {
	c               *Cluster
	address, secret string
}

func (b bearer) RoundTrip(r *http.Request) (*http.Response, error) {
	if b.secret != "" {
		r.Header.Set("Authorization", "Bearer "+b.secret)
	}
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		conn, err := b.c.Net.Host("10.0.9.9").Dial(ctx, b.address)
		if err != nil {
			return nil, err
		}
		// With a lazy handshake, one goroutine would wait for a mutex, which stops virtual time.
		secure := tls.Client(conn, &tls.Config{InsecureSkipVerify: true}) // no ALPN, unlike Cube's own client
		return secure, secure.HandshakeContext(ctx)
	}
	return (&http.Transport{DisableKeepAlives: true, DialContext: dial}).RoundTrip(r)
}

// ViewerOf returns an API client that may only read one namespace.
func (c *Cluster) ViewerOf(namespace string) *rest.Client {
	c.t.Helper()
	token, err := c.Up().CreateToken(c.t.Context(),
		api.TokenRequest{Name: "viewer-of-" + namespace, Role: api.RoleViewer, Namespace: namespace}, api.WriteMeta{})
	if err != nil {
		c.t.Fatal(err)
	}
	return rest.NewTransportClient(bearer{c, c.Leader().IP + ":5555", token.Secret})
}
