package command

import (
	"context"
	"errors"
	"flag"
	"fmt"

	"cube/api"
)

func newUIHost(m *Meta) *command {
	var request api.UIHost
	var remove bool
	return &command{
		meta: m, name: "operator ui-host", args: "[host]", max: 1,
		synopsis: "Set the host name for the web UI",
		description: `
Makes the edge nodes serve the web UI and the documentation over HTTPS, so that people can sign in without the CLI. The
host gets a certificate like any route, and 'cube route' shows its status. No job can use the host.

Edge nodes can read this traffic, including browser session tokens. Changing or removing the host signs out all
browsers.`,
		example: `
$ cube operator ui-host cube.example.com
$ cube operator ui-host -remove`,
		flags: func(f *flag.FlagSet) {
			f.StringVar(&request.Certificate, "tls", "",
				"Use the certificate with this `name` instead of an automatic one. See 'cube certificate set'.")
			f.BoolVar(&remove, "remove", false, "Stop serving the UI on edge nodes.")
		},
		run: func(ctx context.Context, s *session, args []string) error {
			if remove == (len(args) > 0) {
				return errors.New("specify either a host or -remove. To see the current host, run 'cube route'")
			}
			if !remove {
				request.Host = args[0]
			}
			cluster, err := s.cluster()
			if err != nil {
				return err
			}
			set, err := write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.UIHost, error) {
				return cluster.SetUIHost(ctx, request, w)
			})
			switch {
			case err != nil:
				return failed(err, "setting the web UI host")
			case remove:
				s.print("Edge nodes no longer serve the web UI\n")
			default:
				fmt.Fprintf(s.Stdout, "Edge nodes will serve the web UI at %[1]s. To check the certificate, run 'cube route %[1]s'\n", printable(set.Host))
			}
			return nil
		},
	}
}
