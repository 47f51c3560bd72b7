package command

import (
	"context"
	"errors"
	"flag"
	"fmt"

	"cube/api"
)

func newTokenCreate(m *Meta) *command {
	var read readFlags
	var request api.TokenRequest
	return &command{
		meta: m, name: "token create", args: "<name>", min: 1, max: 1,
		synopsis: "Create a token for a CI job or another service",
		description: `
Creates a token and prints it to standard output. The token can't be shown again. To use it, set CUBE_ADDR to a server,
and either set CUBE_TOKEN to the token or CUBE_TOKEN_FILE to a file that contains it. The token also identifies the
cluster, so no certificate is needed.

To give a person access, use 'cube access invite' instead.`,
		example: `
$ cube token create deploy -role ci -namespace shop
$ cube token create prometheus -role viewer -for 365d > prometheus.token`,
		flags: func(f *flag.FlagSet) {
			read.declareData(f)
			declareTokenFlags(f, &request, "90d")
		},
		run: readAndShow(&read, "creating token %q",
			func(ctx context.Context, s *session, c api.Cluster, args []string) (*api.IssuedToken, error) {
				if request.Role == "" {
					return nil, errors.New("-role is required: " + roleChoices)
				}
				request.Name = args[0]
				request.Namespace = roleNamespace(s, request.Namespace)
				t, err := write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.IssuedToken, error) {
					return c.CreateToken(ctx, request, w)
				})
				if err == nil {
					noteLockOut(ctx, s, c, request.Role, request.Namespace)
				}
				return t, err
			},
			func(s *session, _ format, t *api.IssuedToken) {
				fmt.Fprintf(s.Stderr, "Created token %s (%s). It expires in %s and won't be shown again.\n"+
					"To use it, set CUBE_ADDR=%s and either CUBE_TOKEN or CUBE_TOKEN_FILE.\n",
					printable(t.Name), tokenRoles(t.Token), duration(t.Expires.Sub(t.CreatedAt)), printable(t.Address))
				fmt.Fprintln(s.Stdout, printable(t.Secret))
			}),
	}
}

const roleChoices = "viewer, ci, developer, operator or admin"

func declareTokenFlags(f *flag.FlagSet, r *api.TokenRequest, defaultLifetime string) {
	f.StringVar((*string)(&r.Role), "role", "", "`Role` to grant: viewer (read status and logs), ci (deploy), developer (both, plus exec and setting secrets), operator (also manage nodes) or admin (everything).")
	declareGrantNamespace(f, &r.Namespace, roleNamespaceUsage)
	f.Var((*lifetimeFlag)(&r.For), "for", "Expire after this `duration`. Default: "+defaultLifetime+".")
}
