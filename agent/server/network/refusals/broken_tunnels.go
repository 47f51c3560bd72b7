package refusals

import (
	"net/netip"
	"slices"

	"cube/api"
	"cube/api/wording"
	"cube/fsm"
)

// maxBrokenTunnels limits the nodes whose instances one request looks through. The cluster's status has all.
const maxBrokenTunnels = 16

// brokenTunnels holds the pairs of ready nodes that can't reach each other. A node whose own end is down is paired with
// itself.
type brokenTunnels struct {
	index uint64 // of the node table
	pairs [][2]*api.Node
}

// brokenTunnels only looks at the nodes if one of them has changed.
func (s *Service) brokenTunnels(snapshot *fsm.Snapshot) [][2]*api.Node {
	found := &brokenTunnels{index: snapshot.TableIndex(fsm.WatchKey{Table: fsm.TableNodes})}
	if cached := s.tunnels.Load(); cached != nil && cached.index == found.index {
		return cached.pairs
	}
	callers := map[netip.Addr]*api.Node{}
	for n := range snapshot.Nodes() {
		if n.Status == api.NodeReady {
			for _, peer := range n.SilentPeers() {
				callers[peer] = n
			}
		}
	}
	for n := range snapshot.Nodes() {
		if n.Status != api.NodeReady {
			continue
		}
		from := callers[n.Network.Address]
		switch {
		case n.Attributes[api.AttributeTunnelTrouble] != "":
			found.pairs = append(found.pairs, [2]*api.Node{n, n})
		case from != nil:
			found.pairs = append(found.pairs, [2]*api.Node{from, n})
		}
	}
	s.tunnels.Store(found)
	return found.pairs
}

// cutOffJobs explains, by job, that an instance with ports is at either end of a broken tunnel. Its health checks run
// on its own node, so the job would otherwise look fine.
func (s *Service) cutOffJobs(snapshot *fsm.Snapshot, connected func(*api.Node) bool) map[string]*api.RefusalView {
	pairs := slices.DeleteFunc(slices.Clone(s.brokenTunnels(snapshot)),
		func(pair [2]*api.Node) bool { return !connected(pair[0]) || !connected(pair[1]) })
	views := map[string]*api.RefusalView{}
	for _, pair := range pairs[:min(len(pairs), maxBrokenTunnels)] {
		p := wording.BlockedTunnelProblem(pair[1], pair[:1])
		if pair[0] == pair[1] {
			p = wording.TunnelDownProblem(pair[0])
		}
		for _, n := range slices.Backward(pair[:]) {
			for row := range snapshot.NodeRows(n.ID) {
				if views[row.Job] != nil {
					continue
				}
				if row.Phase == api.PhaseRunning && len(snapshot.Ports(row.ID)) > 0 {
					v := &api.RefusalView{Kind: api.BrokenTunnel, Task: row.Task, Count: 1, At: s.replica.Time()}
					v.Summary, v.Fix = wording.CutOff(row.Job, n, p)
					views[row.Job] = v
				}
			}
		}
	}
	return views
}
