package command

import (
	"context"
	"fmt"

	"cube/api"
	"cube/command/cli"
)

func newAccessWhoAmI(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	return &cli.Command{
		Meta: m, Name: "access whoami",
		Synopsis:    "Show your name and roles",
		Description: "Shows your user name in the cluster and your roles.",
		Example:     "$ cube access whoami",
		Flags:       read.DeclareData,
		Run: cli.ReadAndShow(&read, "checking your identity",
			func(ctx context.Context, _ *cli.Session, c api.Cluster, _ []string) (*api.CallerInfo, error) {
				return c.WhoAmI(ctx)
			}, printCaller),
	}
}

func printCaller(s *cli.Session, _ cli.Format, c *api.CallerInfo) {
	who := cli.Printable(c.Grantee())
	s.Print("You are " + who + "\n")
	switch {
	case c.Owner:
		s.Print("Role: admin in all namespaces, because you are root or started this server\n")
	case len(c.Grants) == 0 && c.SSO:
		s.Print("You have no roles. Ask an administrator for one, and sign in again\n")
	case len(c.Grants) == 0:
		s.Print(fmt.Sprintf("You have no roles. Ask an administrator to run 'cube access grant %s <role>'\n", who))
	}
	for _, g := range c.Grants {
		s.Print("Role: " + cli.Printable(grantText(s, g)) + "\n")
	}
	for _, namespace := range c.LockedOutOf {
		s.Print("Namespace " + cli.Printable(namespace) + " has host access, so you can only look there\n")
	}
}
