package command

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"sync"
	"time"

	"cube/api"
	"cube/api/rest"
	"cube/command/cli"
	"cube/internal/lib/httpio"
	"cube/website"
)

// signOutTimeout is the timeout for signing out after Ctrl-C. It is long enough to try another server if the first
// is unresponsive.
const signOutTimeout = 10 * time.Second

// uiProxy serves the web UI to a browser that can't verify the servers' certificates itself. Any user of the machine
// can connect to the proxy, so the proxy has no credentials of its own. Each request must carry the browser's token.
type uiProxy struct {
	files   http.Handler // embedded, so that the UI loads even if no server responds
	servers *http.Transport
	forward http.Handler

	mu     sync.Mutex
	issued []string // tokens of browsers that signed in through this proxy, kept only to revoke them
}

func newUIProxy(servers *http.Transport) *uiProxy {
	p := &uiProxy{files: website.New(true), servers: servers}
	p.forward = &httputil.ReverseProxy{
		Transport: servers,
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme = "http" // The transport adds TLS.
			r.Out.URL.Host = "cube"
			r.Out.Header.Del("Cookie") // Browsers also send cookies set by other programs on this machine.
		},
		ModifyResponse: p.noteSignIn,
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			httpio.WriteError(w, api.Errorf(api.CodeUnavailable, "cannot reach any server: %w", err))
		},
		ErrorLog: log.New(io.Discard, "", 0), // The browser already reports truncated responses.
	}
	return p
}

// run serves l until ctx is done. It calls the "started" callback once browsers can connect.
func (p *uiProxy) run(ctx context.Context, l net.Listener, warnings io.Writer, started func()) error {
	server := &http.Server{Handler: p, ReadHeaderTimeout: 5 * time.Second, IdleTimeout: 2 * time.Minute,
		BaseContext: func(net.Listener) context.Context { return ctx }}
	defer server.Close()
	stopped := make(chan error, 1)
	go func() { stopped <- server.Serve(l) }()
	started()
	select {
	case err := <-stopped:
		return cli.Failed(err, "serving the web UI")
	case <-ctx.Done():
	}
	// Open tabs keep reconnecting, and would send their token to the next program that uses the port.
	if err := p.signOut(context.WithoutCancel(ctx)); err != nil {
		fmt.Fprintf(warnings, "Warning: failed to sign out (%s). Close all web UI tabs\n", cli.Printable(err.Error()))
	}
	return nil
}

func (p *uiProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	host := (&url.URL{Host: r.Host}).Hostname()
	switch {
	case host != "127.0.0.1" && host != "localhost": // Any other host name indicates a DNS rebinding attack.
		httpio.WriteError(w, api.Errorf(api.CodeForbidden, "host name %.80q is not allowed: use 127.0.0.1", r.Host))
	case httpio.IsCrossOrigin(r) && !website.FollowsLink(r):
		httpio.WriteError(w, api.Errorf(api.CodeForbidden, "cross-origin requests are not allowed"))
	case website.Serves(r.URL.Path):
		p.files.ServeHTTP(w, r)
	default:
		p.forward.ServeHTTP(w, r)
	}
}

func (p *uiProxy) noteSignIn(resp *http.Response) error {
	if resp.Request.URL.EscapedPath() != rest.PathSignIn || resp.StatusCode != http.StatusOK {
		return nil
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return err
	}
	resp.Body = io.NopCloser(bytes.NewReader(body))
	var token api.IssuedToken
	if err := json.Unmarshal(body, &token); err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.issued = append(p.issued, token.Secret)
	return nil
}

func (p *uiProxy) signOut(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, signOutTimeout)
	defer cancel()
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, secret := range p.issued {
		err := rest.NewTransportClient(rest.WithToken(p.servers, secret)).Logout(ctx, api.WriteMeta{})
		if err != nil && api.CodeOf(err) != api.CodeUnauthenticated { // The user may have signed out already.
			return err
		}
	}
	return nil
}
