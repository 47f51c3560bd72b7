package command

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"net/http"
	"strings"
	"time"

	"cube/api"
	"cube/api/rest"
	"cube/internal/lib/identity"
)

const (
	defaultSSOPort = 5550             // fixed, because many providers compare the whole redirect URI
	ssoTimeout     = 15 * time.Minute // the servers refuse an older attempt
	whichRoot      = "the Root that 'cube operator trust status' shows to an administrator"
)

type ssoFlags struct {
	enabled        bool
	root, provider string
	port           int
}

func (o *ssoFlags) declare(f *flag.FlagSet) {
	f.BoolVar(&o.enabled, "sso", false, "Sign in with single sign-on instead of an invitation.")
	f.StringVar(&o.root, "root", "", "With -sso, the `fingerprint` of the cluster's root certificate. Default: the CUBE_ROOT environment variable, or that of your last login.")
	f.StringVar(&o.provider, "provider", "", "With -sso, the provider's `name`, if the cluster has several.")
	f.IntVar(&o.port, "port", 0, "With -sso, the loopback `port` that the browser returns to. Default: 5550.")
}

func (s *session) loginWithSSO(ctx context.Context, o ssoFlags, args []string) error {
	if len(args) > 1 {
		return errors.New("-sso cannot be combined with an invitation")
	}
	logins, err := s.loadLogins()
	if err != nil {
		return err
	}
	last := cmp.Or(loginForAddress(logins, args[0]), &savedLogin{})
	root := cmp.Or(o.root, s.Getenv("CUBE_ROOT"), last.Pin)
	if !identity.IsPin(root) {
		return errors.New("the server must be verified: set -root to " + whichRoot)
	}
	client, err := rest.NewTokenClient(args[0], rest.Credential{Pin: root, Fallbacks: last.Servers})
	if err != nil {
		return err
	}
	token, err := s.signInWithBrowser(ctx, client, o)
	if err != nil {
		return failed(err, "logging in")
	}
	expires := s.Now().Add(token.Expires.Sub(token.CreatedAt)) // This machine's clock may differ.
	return s.keepLogin(ctx, savedLogin{Address: client.Address(), Pin: root, Expires: expires}, token)
}

func (s *session) signInWithBrowser(ctx context.Context, cluster api.SSO, o ssoFlags) (_ *api.IssuedToken, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, ssoTimeout, errors.New("timed out waiting for the browser"))
	defer cancel()
	if o.provider == "" {
		if o.provider, err = onlyProvider(ctx, cluster); err != nil {
			return nil, err
		}
	}
	port := cmp.Or(o.port, defaultSSOPort)
	l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port))
	if err != nil {
		return nil, fmt.Errorf("%w. Choose another port with -port", err)
	}
	defer l.Close()
	origin := "http://" + l.Addr().String()
	attempt, err := cluster.StartSSO(ctx, api.SSOStart{Provider: o.provider, Origin: origin})
	if err != nil {
		return nil, err
	}
	// The system would also open other kinds of link, such as programs.
	if !strings.HasPrefix(attempt.URL, "https://") && !strings.HasPrefix(attempt.URL, "http://") {
		return nil, errors.New("the server did not name a web page to sign in on")
	}
	fmt.Fprintf(s.Stderr, "To sign in, open this link:\n%s\n", printable(attempt.URL))
	if s.hasDisplay() && s.Getenv("SUDO_USER") == "" {
		go openBrowser(ctx, attempt.URL) // It ends with ctx. If it fails, the user has the link.
	} else {
		fmt.Fprintf(s.Stderr, "If your browser is on another machine, first run there: ssh -N -L %[1]d:127.0.0.1:%[1]d THIS-MACHINE\nEnd that command afterward, or other users of this machine could sign in as you\n", port)
	}
	callback, err := awaitCallback(ctx, l, attempt.State)
	if err != nil {
		return nil, err
	}
	return write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.IssuedToken, error) {
		return cluster.FinishSSO(ctx, api.SSOFinish{Verifier: attempt.Verifier, Callback: origin + callback}, w)
	})
}

func onlyProvider(ctx context.Context, cluster api.SSO) (string, error) {
	providers, err := cluster.ListSSOProviders(ctx)
	var names []string
	for _, p := range providers {
		names = append(names, p.Name)
	}
	switch {
	case err != nil:
		return "", err
	case len(names) == 0:
		return "", errors.New("this cluster has no single sign-on: ask an administrator to run 'cube access invite'")
	case len(names) > 1:
		return "", fmt.Errorf("this cluster has several providers: set -provider to %s", strings.Join(names, " or "))
	}
	return names[0], nil
}

// awaitCallback returns the path and query of the first request with the given state. Any web page can send others.
func awaitCallback(ctx context.Context, l net.Listener, state string) (string, error) {
	callbacks := make(chan string, 1)
	server := &http.Server{ReadHeaderTimeout: 5 * time.Second}
	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("state") != state {
			http.Error(w, "To sign in, open the link printed by 'cube login'.", http.StatusForbidden)
			return
		}
		const page = "You can close this tab. Your terminal shows the result.\n"
		w.Header().Set("Content-Length", fmt.Sprint(len(page)))
		fmt.Fprint(w, page)
		_ = http.NewResponseController(w).Flush() // The sign-in doesn't depend on the page.
		select {
		case callbacks <- r.URL.RequestURI():
		default:
		}
	})
	go server.Serve(l)
	defer server.Close()
	select {
	case callback := <-callbacks:
		return callback, nil
	case <-ctx.Done():
		return "", context.Cause(ctx)
	}
}
