package members

import (
	"cmp"
	"fmt"
	"slices"

	"cube/api"
)

// BootstrapPeers decides whether a server with no Raft state can bootstrap a cluster and, if so, returns the initial
// peers. If the server must wait, it returns nil and the reason.
//
// A server started without -join bootstraps on its own. With -bootstrap-expect n, it waits until gossip shows exactly n
// new servers with the same setting and none with existing state. The server with the lowest ID then bootstraps the
// cluster. A server started with -join but not -bootstrap-expect never bootstraps, since it could form a second cluster
// if its peers were unreachable.
func BootstrapPeers(self api.Member, joining bool, servers []MemberState) (peers []api.Member, reason string) {
	if !joining && self.Expect <= 1 {
		return []api.Member{self}, ""
	}
	if self.Expect <= 1 {
		return nil, "waiting for the leader to add this server to the cluster"
	}
	peers = []api.Member{self}
	for _, s := range servers {
		if s.ID == self.ID || s.Status != api.MemberAlive {
			continue
		}
		switch {
		case s.HasState || s.ClusterID != "":
			return nil, fmt.Sprintf("server %s already belongs to a cluster: waiting for its leader to add this server",
				s.Name)
		case s.Expect != self.Expect:
			return nil, fmt.Sprintf(
				"server %s has -bootstrap-expect %d, but this server has %d: the values must match",
				s.Name,
				s.Expect, self.Expect)
		default:
			peers = append(peers, s.Member)
		}
	}
	if len(peers) != self.Expect {
		return nil, fmt.Sprintf("waiting for more servers: found %d of %d", len(peers), self.Expect)
	}
	slices.SortStableFunc(peers, func(a, b api.Member) int { return cmp.Compare(a.ID, b.ID) })
	if peers[0].ID != self.ID {
		return nil, fmt.Sprintf("waiting for server %s to bootstrap the cluster with %d servers", peers[0].Name,
			self.Expect)
	}
	return peers, ""
}
