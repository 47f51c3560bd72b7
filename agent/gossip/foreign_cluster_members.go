package gossip

import (
	"fmt"

	"github.com/hashicorp/memberlist"

	"cube/api"
)

// NotifyAlive rejects members of other clusters. This includes members that we hear about from an agent that has no
// cluster ID yet. It also rejects invalid names, because server names are included in hints shown to users.
func (d *delegate) NotifyAlive(n *memberlist.Node) error {
	m, _, err := decodeNode(n)
	if err != nil {
		return err
	}
	if own := d.p.cluster(); otherCluster(own, m.ClusterID) {
		return d.reject(n, m.ClusterID, own)
	}
	if err := api.CheckAgentName(m.ID); err != nil {
		return err
	}
	return api.CheckAgentName(m.Name)
}

// NotifyMerge rejects the entire state exchange if it includes a member of another cluster.
func (d *delegate) NotifyMerge(nodes []*memberlist.Node) error {
	own := d.p.cluster()
	for _, n := range nodes {
		if m, _, err := decodeNode(n); err == nil && otherCluster(own, m.ClusterID) {
			return d.reject(n, m.ClusterID, own)
		}
	}
	return nil
}

func (d *delegate) reject(n *memberlist.Node, remote, own string) error {
	d.p.conflicts.Do(func() {
		d.p.log.Warn("rejected agent from another cluster", "agent", n.Name, "address", n.Address(),
			"cluster", remote, "own_cluster", own)
	})
	return fmt.Errorf("the peer belongs to cluster %s, but this agent belongs to cluster %s", remote, own)
}

// otherCluster reports whether a and b identify different clusters. An empty ID matches any cluster.
func otherCluster(a, b string) bool { return a != "" && b != "" && a != b }
