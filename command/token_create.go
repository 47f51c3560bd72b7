package command

import (
	"context"
	"errors"
	"flag"
	"fmt"

	"cube/api"
	"cube/command/cli"
	"cube/command/show"
)

func newTokenCreate(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	var request api.TokenRequest
	return &cli.Command{
		Meta: m, Name: "token create", Args: "<name>", Min: 1, Max: 1,
		Synopsis: "Create a token for a CI job or another service",
		Description: `
Creates a token and prints it to standard output. The token can't be shown again. To use it, set CUBE_ADDR to a server,
and either set CUBE_TOKEN to the token or CUBE_TOKEN_FILE to a file that contains it. The token also identifies the
cluster, so no certificate is needed.

To give a person access, use 'cube access invite' instead.`,
		Example: `
$ cube token create deploy -role ci -namespace shop
$ cube token create prometheus -role viewer -for 365d > prometheus.token`,
		Flags: func(f *flag.FlagSet) {
			read.DeclareData(f)
			declareTokenFlags(f, &request, "90d")
		},
		Run: cli.ReadAndShow(&read, "creating token %q",
			func(ctx context.Context, s *cli.Session, c api.Cluster, args []string) (*api.IssuedToken, error) {
				if request.Role == "" {
					return nil, errors.New("-role is required: " + roleChoices)
				}
				request.Name = args[0]
				request.Namespace = roleNamespace(s, request.Namespace)
				t, err := cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.IssuedToken, error) {
					return c.CreateToken(ctx, request, w)
				})
				if err == nil {
					show.LockOutNote(ctx, s, c, request.Role, request.Namespace)
				}
				return t, err
			},
			func(s *cli.Session, _ cli.Format, t *api.IssuedToken) {
				fmt.Fprintf(s.Stderr, "Created token %s (%s). It expires in %s and won't be shown again.\n"+
					"To use it, set CUBE_ADDR=%s and either CUBE_TOKEN or CUBE_TOKEN_FILE.\n",
					cli.Printable(t.Name), tokenRoles(t.Token), cli.Duration(t.Expires.Sub(t.CreatedAt)),
					cli.Printable(t.Address))
				fmt.Fprintln(s.Stdout, cli.Printable(t.Secret))
			}),
	}
}

const roleChoices = "viewer, ci, developer, operator or admin"

func declareTokenFlags(f *flag.FlagSet, r *api.TokenRequest, defaultLifetime string) {
	f.StringVar((*string)(&r.Role), "role", "", "`Role` to grant: viewer (read status and logs), ci (deploy), developer (both, plus exec and setting secrets), operator (also manage nodes) or admin (everything).")
	declareGrantNamespace(f, &r.Namespace, roleNamespaceUsage)
	f.Var((*cli.LifetimeFlag)(&r.For), "for", "Expire after this `duration`. Default: "+defaultLifetime+".")
}
