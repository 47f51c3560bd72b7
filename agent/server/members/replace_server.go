package members

import (
	"fmt"

	"github.com/hashicorp/raft"

	"cube/api"
)

// admit adds a new server to the configuration. If the new server uses the address of a failed one, it replaces the
// failed server in two steps, and admit returns the next step.
func (v *Voters) admit(s MemberState, config []raft.Server, seen map[string]MemberState) *Change {
	if s.HasState {
		return nil // an operator removed this server, so don't add it back with its old state
	}
	for _, c := range config {
		if string(c.Address) != s.RPCAddr {
			continue
		}
		if old, ok := seen[string(c.ID)]; string(c.ID) == v.Self || ok && old.Status == api.MemberAlive {
			return nil // gossip has not noticed yet that the old server has failed
		}
		return &Change{Server: c, Remove: true, Reason: fmt.Sprintf("address reused by server %s", s.ID)}
	}
	return &Change{Server: raft.Server{ID: raft.ServerID(s.ID), Address: raft.ServerAddress(s.RPCAddr),
		Suffrage: raft.Nonvoter}, Reason: "new server joined"}
}
