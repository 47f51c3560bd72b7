package wording

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"cube/api"
	"cube/api/brief"
)

// UnreachableServerFix says what to do about a server to which the others can't connect.
const UnreachableServerFix = "Allow TCP port 5556 to it, and behind NAT, forward that port. If the address is wrong, set -advertise. A machine that accepts no connections can only be a client"

// UnreachableServerProblem describes a server that was accepted, but that the leader can't add to Raft.
func UnreachableServerProblem(name, address string) api.Problem {
	return rated(api.Problem{Kind: "cannot-join",
		Object: api.ProblemServer, Name: name,
		Summary: "Server can't join",
		Reason:  fmt.Sprintf("%s was accepted, but the leader can't connect to it at %s.", name, address),
		Hint:    fmt.Sprintf("%s: run 'cube node remove %s', and join without -server.", UnreachableServerFix, name)})
}

// UnregisteredNodeProblem describes a client that was accepted and runs, but has not become a node.
func UnregisteredNodeProblem(name string) api.Problem {
	return api.Problem{Kind: "cannot-join",
		Object: api.ProblemNode, Name: name, Severity: api.SeverityWarning,
		Summary: "Node can't join",
		Reason:  name + " was accepted and its agent runs, but it has not registered.",
		Hint:    "The agent's log says why. It must reach a server on TCP port 5556. If another machine has its address, set -advertise."}
}

// copyChoices says what a person can do about a copy. flags are those that select its agent.
func copyChoices(flags string) string {
	return "If the original is lost, run 'cube agent take-over -machine-is-off" + flags +
		"' on the copy. To keep both machines, start the copy's agent once with -new-identity. Otherwise, switch the copy off."
}

// CopiedMachineProblem describes a copy of a member that waits at the given address.
func CopiedMachineProblem(role api.Role, name, address string) api.Problem {
	p := rated(api.Problem{ID: "copy/" + address, Kind: "copied-machine",
		Object: api.ProblemNode, Name: name,
		Summary: "A copy of the machine is waiting",
		Reason:  fmt.Sprintf("The machine at %s has the identity of %s, but an older state. It runs nothing.", address, name),
		Hint:    copyChoices("")})
	if role == api.RoleServer {
		p.Object = api.ProblemServer
	}
	return p
}

// WithNewerBackups adds to a CopiedMachineProblem that some volumes have newer backups. It doesn't name them, because
// every reader sees the problem.
func WithNewerBackups(p api.Problem, node string) api.Problem {
	p.Reason += " The backups of its volumes are newer than its disk."
	p.Hint = fmt.Sprintf("If the original is gone for good, switch the copy off and run '%s', which restores them. For the older data instead, run 'cube agent take-over -machine-is-off' on the copy. To keep both machines, start the copy's agent once with -new-identity.", api.RecoverCommand(node))
	return p
}

// NewerBackups says how far the backups of a copy's volumes reach.
func NewerBackups(volumes map[string]time.Time) string {
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(volumes)) {
		parts = append(parts, name+" up to "+formatMoment(volumes[name]))
	}
	return "The backups are newer than its disk: " + brief.List(parts, 5)
}

// CopiedMachine is what a copy says about itself. flags are those that select its agent, with a leading space.
func CopiedMachine(original, flags string) string {
	return fmt.Sprintf("this machine is an older copy of the one at %s, so it runs nothing until you decide. %s",
		original, copyChoices(flags))
}

// UnconfirmedMachine is what a machine with a new address says while no server can tell whether it is a copy. For
// flags, see CopiedMachine.
func UnconfirmedMachine(otherHardware bool, flags string) string {
	takeOver := "run 'cube agent take-over -machine-is-off" + flags + "'"
	if otherHardware {
		return "this disk comes from another machine, and no server confirms that it has the latest state, so nothing runs. If that machine is gone for good, " + takeOver
	}
	return "waiting for a server to confirm the new address. If the servers have moved too, set -join to their new addresses. To start without one, " + takeOver
}
