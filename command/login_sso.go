package command

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"cube/api"
	"cube/api/rest"
	"cube/command/cli"
	"cube/internal/protocol/identity"
)

const (
	defaultSSOPort = 5550             // fixed, because many providers compare the whole redirect URI
	ssoTimeout     = 15 * time.Minute // the servers refuse an older attempt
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
	f.IntVar(&o.port, "port", 0, "With -sso, the loopback `port` that the browser returns to if the UI has no host name. Default: 5550.")
}

func loginWithSSO(ctx context.Context, s *cli.Session, o ssoFlags, args []string) error {
	if len(args) > 1 {
		return errors.New("-sso cannot be combined with an invitation")
	}
	logins, err := s.LoadLogins()
	if err != nil {
		return err
	}
	last := cmp.Or(cli.LoginForAddress(logins, args[0]), &cli.SavedLogin{})
	root := cmp.Or(o.root, s.Getenv("CUBE_ROOT"), last.Pin)
	if !identity.IsPin(root) {
		return errors.New("the server must be verified: set -root to " + cli.WhichRoot)
	}
	client, err := rest.NewTokenClient(args[0], rest.Credential{Pin: root, Fallbacks: last.Servers})
	if err != nil {
		return err
	}
	token, err := signInWithBrowser(ctx, s, client, o)
	if err != nil {
		return cli.Failed(err, "logging in")
	}
	expires := s.Now().Add(token.Expires.Sub(token.CreatedAt)) // This machine's clock may differ.
	return keepLogin(ctx, s, cli.SavedLogin{Address: client.Address(), Pin: root, Expires: expires}, token)
}

func signInWithBrowser(ctx context.Context, s *cli.Session, cluster api.SSO,
	o ssoFlags) (_ *api.IssuedToken, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, ssoTimeout, errors.New("timed out waiting for the browser"))
	defer cancel()
	if o.provider == "" {
		o.provider, err = onlyProvider(ctx, cluster)
		if err != nil {
			return nil, err
		}
	}
	port := cmp.Or(o.port, defaultSSOPort)
	origin := fmt.Sprint("http://127.0.0.1:", port)
	attempt, err := cluster.StartSSO(ctx, api.SSOStart{Provider: o.provider, Origin: origin})
	if err != nil {
		return nil, err
	}
	// The system would also open other kinds of link, such as programs.
	if !strings.HasPrefix(attempt.URL, "https://") && !strings.HasPrefix(attempt.URL, "http://") {
		return nil, errors.New("the server did not name a web page to sign in on")
	}
	var callback string
	if attempt.Paste {
		offerLink(ctx, s, attempt.URL)
		callback, err = pastedCallback(s)
	} else {
		callback, err = loopbackCallback(ctx, s, attempt, port)
	}
	if err != nil {
		return nil, err
	}
	return cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.IssuedToken, error) {
		return cluster.FinishSSO(ctx, api.SSOFinish{Verifier: attempt.Verifier, Callback: callback}, w)
	})
}

func opensBrowser(s *cli.Session) bool { return s.HasDisplay() && s.Getenv("SUDO_USER") == "" }

func offerLink(ctx context.Context, s *cli.Session, link string) {
	fmt.Fprintf(s.Stderr, "To sign in, open this link:\n%s\n", cli.Printable(link))
	if opensBrowser(s) {
		go cli.OpenBrowser(ctx, link) // It ends with ctx. If it fails, the user has the link.
	}
}

func pastedCallback(s *cli.Session) (_ string, err error) {
	const prompt = "Paste the code that your browser shows, and press Enter: "
	var line []byte
	if terminal, ok := cli.TerminalOf(s.Stdin); ok {
		line, err = cli.PromptSecret(terminal, s.Stderr, prompt)
	} else {
		fmt.Fprintln(s.Stderr, prompt)
		line, _ = bufio.NewReader(io.LimitReader(s.Stdin, api.MaxSecretSize)).ReadBytes('\n')
	}
	callback := strings.TrimSpace(string(line))
	if err == nil && callback == "" {
		err = errors.New("no code was entered: start again, and paste what the browser shows after you have signed in")
	}
	return callback, err
}

func loopbackCallback(ctx context.Context, s *cli.Session, attempt *api.SSOAttempt, port int) (string, error) {
	l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port))
	if err != nil {
		return "", fmt.Errorf("%w. Choose another port with -port", err)
	}
	defer l.Close()
	offerLink(ctx, s, attempt.URL)
	if !opensBrowser(s) {
		fmt.Fprintf(s.Stderr, "If your browser is on another machine, first run there: ssh -N -L %[1]d:127.0.0.1:%[1]d THIS-MACHINE\nEnd that command afterward, or other users of this machine could sign in as you\n", port)
	}
	// Root can read the login anyway, and relays the browser's connections in WSL.
	users := []string{strconv.Itoa(os.Geteuid()), "0", cmp.Or(s.Getenv("SUDO_UID"), "0")}
	return awaitCallback(ctx, l, attempt.State, users)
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

// awaitCallback returns the URL of the first request with the given state. It refuses other requests, because any web
// page can send them. Other users may see the state in a list of processes. So on Linux, the request must also come
// from one of the given user IDs.
func awaitCallback(ctx context.Context, l net.Listener, state string, users []string) (string, error) {
	callbacks := make(chan string, 1)
	server := &http.Server{ReadHeaderTimeout: 5 * time.Second}
	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("state") != state {
			http.Error(w, "To sign in, open the link printed by 'cube login'.", http.StatusForbidden)
			return
		}
		if runtime.GOOS == "linux" && !slices.Contains(users, cli.ConnectionOwner(r.RemoteAddr, l.Addr().String())) {
			http.Error(w, "Another user of this computer has started this login.", http.StatusForbidden)
			return
		}
		const page = "You can close this tab. Your terminal shows the result.\n"
		w.Header().Set("Content-Length", fmt.Sprint(len(page)))
		fmt.Fprint(w, page)
		_ = http.NewResponseController(w).Flush() // The sign-in doesn't depend on the page.
		select {
		case callbacks <- "http://" + l.Addr().String() + r.URL.RequestURI():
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
