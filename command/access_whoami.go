package command

import (
	"context"
	"fmt"

	"cube/api"
)

func newAccessWhoAmI(m *Meta) *command {
	var read readFlags
	return &command{
		meta: m, name: "access whoami",
		synopsis:    "Show your name and roles",
		description: "Shows your user name in the cluster and your roles.",
		example:     "$ cube access whoami",
		flags:       read.declareData,
		run: readAndShow(&read, "checking your identity", func(ctx context.Context, _ *session, c api.Cluster,
			_ []string) (*api.CallerInfo, error) {
			return c.WhoAmI(ctx)
		}, printCaller),
	}
}

func printCaller(s *session, _ format, c *api.CallerInfo) {
	who := printable(c.Grantee())
	s.print("You are " + who + "\n")
	switch {
	case c.Owner:
		s.print("Role: admin in all namespaces, because you are root or started this server\n")
	case len(c.Grants) == 0 && c.SSO:
		s.print("You have no roles. Ask an administrator for one, and sign in again\n")
	case len(c.Grants) == 0:
		s.print(fmt.Sprintf("You have no roles. Ask an administrator to run 'cube access grant %s <role>'\n", who))
	}
	for _, g := range c.Grants {
		s.print("Role: " + printable(grantText(s, g)) + "\n")
	}
	for _, namespace := range c.LockedOutOf {
		s.print("Namespace " + printable(namespace) + " has host access, so you can only look there\n")
	}
}
