package wording

import (
	"fmt"

	"cube/api"
)

// UnreachableServerFix says what to do about a server to which the others can't connect.
const UnreachableServerFix = "Allow TCP port 5556 to it, and behind NAT, forward that port. If the address is wrong, set -advertise. A machine that accepts no connections can only be a client"

// UnreachableServerProblem describes a server that was accepted, but that the leader can't add to Raft.
func UnreachableServerProblem(name, address string) api.Problem {
	return api.Problem{Kind: api.ProblemServer, Name: name, Severity: api.SeverityError,
		Summary: "Server can't join",
		Reason:  fmt.Sprintf("%s was accepted, but the leader can't connect to it at %s.", name, address),
		Hint:    fmt.Sprintf("%s: run 'cube node remove %s', and join without -server.", UnreachableServerFix, name)}
}

// UnregisteredNodeProblem describes a client that was accepted and runs, but has not become a node.
func UnregisteredNodeProblem(name string) api.Problem {
	return api.Problem{Kind: api.ProblemNode, Name: name, Severity: api.SeverityWarning,
		Summary: "Node can't join",
		Reason:  name + " was accepted and its agent runs, but it has not registered.",
		Hint:    "The agent's log says why. It must reach a server on TCP port 5556. If another machine has its address, set -advertise."}
}
