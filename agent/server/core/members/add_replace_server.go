package members

import (
	"fmt"

	"github.com/hashicorp/raft"

	"cube/api"
)

// admit returns the next change needed to add s to the configuration. If s reuses a failed server's address, it
// replaces that server, which takes two changes.
func (v *Voters) admit(s MemberState, config []raft.Server, seen map[string]MemberState) *Change {
	if s.HasState {
		return nil // an operator removed this server, so don't add it back with its old state
	}
	for _, c := range config {
		if string(c.Address) != s.RPCAddr {
			continue
		}
		old, ok := seen[string(c.ID)]
		alive := ok && old.Status == api.MemberAlive
		if string(c.ID) == v.Self || alive {
			// The address belongs to a server that still appears to be alive. Don't replace it until gossip reports it
			// as failed.
			return nil
		}
		return &Change{Server: c, Remove: true, Reason: fmt.Sprintf("address reused by server %s", s.ID)}
	}
	return &Change{Server: raft.Server{ID: raft.ServerID(s.ID), Address: raft.ServerAddress(s.RPCAddr),
		Suffrage: raft.Nonvoter}, Reason: "new server joined"}
}
