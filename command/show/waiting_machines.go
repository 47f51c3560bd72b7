package show

import (
	"context"
	"fmt"
	"strings"

	"cube/api"
	"cube/command/cli"
)

// ReadWaitingMachines returns the machines that are waiting to be accepted, if the user is allowed to see them.
func ReadWaitingMachines(ctx context.Context, s *cli.Session, cluster api.Cluster, q api.Query) []api.WaitingMachine {
	ctx, cancel := context.WithTimeout(ctx, refusedTimeout)
	defer cancel()
	waiting, _, err := cluster.WaitingMachines(ctx, q)
	s.WarnIfUnknown("the machines that wait to be accepted", err)
	return waiting
}

// WaitingText lists the waiting machines and explains how to add them. It returns "" if there are none.
func WaitingText(waiting []api.WaitingMachine) string {
	if len(waiting) == 0 {
		return ""
	}
	var b strings.Builder
	fmt.Fprintf(&b, "\n%s waiting to join:\n", cli.CountOf(len(waiting), "machine"))
	for i, m := range waiting {
		if i == shownRefused {
			fmt.Fprintf(&b, "    and %d more\n", len(waiting)-i)
			break
		}
		fmt.Fprintf(&b, "    %s (%s)\n", m.Address, RoleText(m.Role, m.Edge))
	}
	fmt.Fprintf(&b, "To add a machine, run 'cube %s accept' with the code that its agent shows.\n",
		GroupOf(waiting[0].Role))
	return b.String()
}

// GroupOf returns the command group that manages agents with the given role.
func GroupOf(role api.Role) string {
	if role == api.RoleServer {
		return "server"
	}
	return "node"
}

// RoleText names an agent's role, such as "server" or "edge client".
func RoleText(role api.Role, edge bool) string {
	if edge && role == api.RoleClient {
		return "edge client"
	}
	return string(role)
}
