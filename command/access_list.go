package command

import (
	"cmp"
	"context"
	"flag"
	"slices"
	"time"

	"cube/api"
)

func newAccessList(m *Meta) *command {
	var read readFlags
	var namespace string
	return &command{
		meta: m, name: "access list",
		synopsis: "List role grants",
		description: `
Lists all grants. On each server, root and the user who started the agent are administrators without a grant.`,
		example: "$ cube access list -namespace shop",
		flags: func(f *flag.FlagSet) {
			declareGrantNamespace(f, &namespace, "Only list grants that apply to this `namespace`.")
			read.declare(f)
		},
		run: readAndShow(&read, "listing grants", func(ctx context.Context, s *session, c api.Cluster,
			_ []string) ([]api.Grant, error) {
			all, err := query(ctx, s, &read, c.ListGrants)
			return slices.DeleteFunc(all, func(g api.Grant) bool {
				return namespace != "" && !g.Allows(api.CapRead, namespace)
			}), err
		}, printGrants),
	}
}

func printGrants(s *session, f format, all []api.Grant) {
	if len(all) == 0 {
		s.print("No grants. To add one: cube access grant <who> <role>\n")
		return
	}
	t := newTable("Who", "Role", "Namespace", "Expires", "Granted By", "Granted")
	t.noTruncate = []string{"Who", "Role", "Namespace"}
	for _, g := range all {
		expires := "never"
		if !g.Expires.IsZero() {
			expires = g.Expires.In(f.now.Location()).Format(time.DateTime)
		}
		if g.Suspended {
			expires = "suspended"
		}
		t.add(g.Who, string(g.Role), cmp.Or(g.Namespace, "(all)"), expires, g.By, f.ago(g.At))
	}
	s.printTable(f, t)
	if slices.ContainsFunc(all, func(g api.Grant) bool { return g.Suspended }) {
		s.print("\nA suspended grant was made for an issuer that its provider no longer has. Revoke it, and grant the role again\n")
	}
}
