package command

import (
	"context"
	"fmt"
	"strings"

	"cube/api"
)

// readWaitingMachines returns the machines that are waiting to be accepted, if the user is allowed to see them.
func readWaitingMachines(ctx context.Context, s *session, cluster api.Cluster, q api.Query) []api.WaitingMachine {
	ctx, cancel := context.WithTimeout(ctx, refusedTimeout)
	defer cancel()
	waiting, _, err := cluster.WaitingMachines(ctx, q)
	s.warnIfUnknown("the machines that wait to be accepted", err)
	return waiting
}

// waitingText lists the waiting machines and explains how to add them. It returns "" if there are none.
func waitingText(waiting []api.WaitingMachine) string {
	if len(waiting) == 0 {
		return ""
	}
	var b strings.Builder
	fmt.Fprintf(&b, "\n%s waiting to join:\n", countOf(len(waiting), "machine"))
	for i, m := range waiting {
		if i == shownRefused {
			fmt.Fprintf(&b, "    and %d more\n", len(waiting)-i)
			break
		}
		fmt.Fprintf(&b, "    %s (%s)\n", m.Address, roleText(m.Role, m.Edge))
	}
	fmt.Fprintf(&b, "To add a machine, run 'cube %s accept' with the code that its agent shows.\n",
		groupOf(waiting[0].Role))
	return b.String()
}

// groupOf returns the command group that manages agents with the given role.
func groupOf(role api.Role) string {
	if role == api.RoleServer {
		return "server"
	}
	return "node"
}

func roleText(role api.Role, edge bool) string {
	if edge && role == api.RoleClient {
		return "edge client"
	}
	return string(role)
}
