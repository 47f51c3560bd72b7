package command

import (
	"context"
	"flag"

	"cube/api"
	"cube/command/cli"
)

func newAccessWhy(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	var q api.AccessQuery
	allowed := false
	ask := cli.ReadAndShow(&read, "checking access",
		func(ctx context.Context, _ *cli.Session, c api.Cluster, _ []string) (*api.AccessDecision, error) {
			d, err := c.ExplainAccess(ctx, q)
			allowed = err == nil && d.Allowed
			return d, err
		}, func(s *cli.Session, _ cli.Format, d *api.AccessDecision) {
			answer := "no: "
			if d.Allowed {
				answer = "yes: "
			}
			s.Print(answer + cli.Printable(d.Reason) + "\n")
		})
	return &cli.Command{
		Meta: m, Name: "access why", Args: "<who> <capability> [<name>]", Min: 2, Max: 3,
		Synopsis: "Check whether a user or token has access",
		Description: `
Shows whether a person, token or local user has a capability in the namespace of the named job or secret, and which
grant provides it or is missing. Only administrators can ask about others. The exit code is 0 for yes and 2 for no.

The capabilities are read, logs, run, exec, secret-use, secret-write, secret-read, host, node, audit, access and
operator.`,
		Example: `
$ cube access why alice exec shop:web
$ cube access why token:ci run -namespace shop
$ cube access why unix:bob node`,
		Flags: func(f *flag.FlagSet) {
			declareGrantNamespace(f, &q.Namespace,
				"`Namespace` to use when the name has no namespace prefix. Default: default.")
			read.DeclareData(f)
		},
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			q.Who, q.Capability = args[0], api.Capability(args[1])
			name := ""
			if len(args) > 2 {
				name = args[2]
			}
			if namespace, rest := api.SplitName(name); rest != name || q.Namespace == "" {
				q.Namespace = namespace
			}
			if err := q.Check(); err != nil {
				return err
			}
			if err := ask(ctx, s, args); err != nil || allowed {
				return err
			}
			return cli.ExitCode(cli.ExitNo)
		},
	}
}
