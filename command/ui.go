package command

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"net/url"
	"os/signal"
	"syscall"

	"cube/api"
	"cube/api/rest"
	"cube/command/cli"
)

type uiOptions struct {
	node        string
	print, code bool
	port        int
	request     api.CodeRequest
}

func newUI(m *cli.Meta) *cli.Command {
	var o uiOptions
	return &cli.Command{
		Meta: m, Name: "ui", Args: "[job]", Max: 1, JobArg: true, Predict: cli.PredictJobs,
		Synopsis: "Open the web UI in your browser",
		Description: `
Opens the web UI and signs you in with your current name and roles, for 12 hours. The printed link is single-use and
expires after a minute.

On a server, the browser connects to the agent and the command exits. On other machines, the command keeps
running and proxies the browser's requests to the servers. Stopping the command signs the browser out.

To sign in on a phone or on a page that is already open, use -code.`,
		Example: `
$ cube ui
$ cube ui web
$ cube ui -node n1
$ cube ui -code`,
		Flags: o.declare,
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			page, err := o.page(args)
			if err != nil {
				return err
			}
			return openUI(ctx, s, o, page)
		},
	}
}

func (o *uiOptions) declare(f *flag.FlagSet) {
	f.StringVar(&o.node, "node", "", "Open the page for the node with this `name`.")
	f.BoolVar(&o.print, "print", false, "Print the link, but don't open a browser.")
	f.BoolVar(&o.code, "code", false, "Print a one-time code for the sign-in page instead of a link.")
	f.IntVar(&o.port, "port", 0, "Keep running and serve the UI on this loopback `port`, even when run on a server.")
	f.Var((*cli.LifetimeFlag)(&o.request.For), "for", "Keep the link or code valid for this `duration`, up to 10m. Default: 1m.")
}

// page validates the options and returns the path to open.
func (o *uiOptions) page(args []string) (string, error) {
	choosesPage := len(args) > 0 || o.node != ""
	switch {
	case len(args) > 0 && o.node != "":
		return "", errors.New("-node cannot be combined with a job")
	case o.code && (choosesPage || o.port != 0):
		return "", errors.New("-code cannot be combined with a job, -node or -port")
	case o.port < 0 || o.port > 65535:
		return "", fmt.Errorf("-port must be between 1 and 65535, got %d", o.port)
	case len(args) > 0:
		job, _ := cli.SplitName(args[0])
		return "/ui/jobs/" + url.PathEscape(job), nil
	case o.node != "":
		return "/ui/nodes/" + url.PathEscape(o.node), nil
	}
	return "/ui/", nil
}

func openUI(ctx context.Context, s *cli.Session, o uiOptions, page string) error {
	cluster, err := s.Cluster()
	if err != nil {
		return err
	}
	code, err := cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.IssuedToken, error) {
		return cluster.CreateCode(ctx, o.request, w)
	})
	if err != nil {
		return cli.Failed(err, "signing in")
	}
	if o.code {
		printCode(s, "Created a code for "+cli.Printable(code.Name), code)
		return nil
	}
	var direct string
	servers := code.Servers
	if client, ok := cluster.(*rest.Client); ok {
		direct = client.LocalUI(ctx, code.Cluster)
		// Behind NAT, this may be the only address that works.
		if address := client.TLSAddress(); address != "" {
			servers = append([]string{address}, servers...)
		}
	}
	if direct != "" && o.port == 0 {
		showLink(ctx, s, o, direct, page, code)
		return nil
	}
	l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", o.port))
	if err != nil {
		return cli.Failed(err, "serving the web UI")
	}
	if !signal.Ignored(syscall.SIGHUP) { // Closing the terminal must also sign the browser out.
		var stop context.CancelFunc
		ctx, stop = signal.NotifyContext(ctx, syscall.SIGHUP)
		defer stop()
	}
	proxy := newUIProxy(rest.NewServerTransport(code.Pin, append(servers, code.Address)))
	return proxy.run(ctx, l, s.Stderr, func() {
		showLink(ctx, s, o, l.Addr().String(), page, code)
		fmt.Fprintln(s.Stderr, "Keep this command running while you use the UI. Press Ctrl-C to sign out")
	})
}

// showLink prints the browser sign-in link and opens it if possible. The code goes in the URL fragment, which browsers
// never send to a server.
func showLink(ctx context.Context, s *cli.Session, o uiOptions, address, page string, code *api.IssuedToken) {
	link := "http://" + address + page + "#code=" + url.QueryEscape(code.Secret)
	lifetime := code.Expires.Sub(code.CreatedAt)
	fmt.Fprintf(s.Stderr, "This link signs you in as %s. It can be used once and expires in %s:\n",
		cli.Printable(code.Name), cli.Duration(lifetime))
	fmt.Fprintln(s.Stdout, cli.Printable(link))
	if o.print {
		return
	}
	switch {
	case !s.HasDisplay():
		fmt.Fprintln(s.Stderr, cli.Printable(cli.RemoteBrowserHint(address, code.UI)))
	case s.Getenv("SUDO_USER") != "":
		fmt.Fprintln(s.Stderr, "Open the link in your browser. Cube doesn't launch a browser when run with sudo")
	default:
		ctx, cancel := context.WithTimeout(ctx, lifetime)
		defer cancel()
		if err := cli.OpenBrowser(ctx, link); err != nil {
			fmt.Fprintf(s.Stderr, "Failed to open a browser (%s). Open the link manually\n", cli.Printable(err.Error()))
		}
	}
}

// printCode prints a code for the sign-in page. Only the code goes to standard output.
func printCode(s *cli.Session, intro string, code *api.IssuedToken) {
	where := "on the web UI's sign-in page"
	if code.UI != "" {
		where = "at " + cli.Printable(code.UI)
	}
	fmt.Fprintf(s.Stderr, "%s. Enter it %s. It can be used once and expires in %s:\n", intro, where,
		cli.Duration(code.Expires.Sub(code.CreatedAt)))
	fmt.Fprintln(s.Stdout, cli.Printable(code.Secret))
}
