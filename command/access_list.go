package command

import (
	"cmp"
	"context"
	"flag"
	"slices"
	"time"

	"cube/api"
	"cube/command/cli"
)

func newAccessList(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	var namespace string
	return &cli.Command{
		Meta: m, Name: "access list",
		Synopsis: "List role grants",
		Description: `
Lists all grants. On each server, root and the user who started the agent are administrators without a grant.`,
		Example: "$ cube access list -namespace shop",
		Flags: func(f *flag.FlagSet) {
			declareGrantNamespace(f, &namespace, "Only list grants that apply to this `namespace`.")
			read.Declare(f)
		},
		Run: cli.ReadAndShow(&read, "listing grants",
			func(ctx context.Context, s *cli.Session, c api.Cluster, _ []string) ([]api.Grant, error) {
				all, err := cli.Query(ctx, s, &read, c.ListGrants)
				return slices.DeleteFunc(all, func(g api.Grant) bool {
					return namespace != "" && !g.Allows(api.CapRead, namespace)
				}), err
			}, printGrants),
	}
}

func printGrants(s *cli.Session, f cli.Format, all []api.Grant) {
	if len(all) == 0 {
		s.Print("No grants. To add one: cube access grant <who> <role>\n")
		return
	}
	t := cli.NewTable("Who", "Role", "Namespace", "Expires", "Granted By", "Granted")
	t.NoTruncate = []string{"Who", "Role", "Namespace"}
	for _, g := range all {
		expires := "never"
		if !g.Expires.IsZero() {
			expires = g.Expires.In(f.Now.Location()).Format(time.DateTime)
		}
		if g.Suspended {
			expires = "suspended"
		}
		t.Add(g.Who, string(g.Role), cmp.Or(g.Namespace, "(all)"), expires, g.By, f.Ago(g.At))
	}
	s.PrintTable(f, t)
	if slices.ContainsFunc(all, func(g api.Grant) bool { return g.Suspended }) {
		s.Print("\nA suspended grant was made for an issuer that its provider no longer has. Revoke it, and grant the role again\n")
	}
}
