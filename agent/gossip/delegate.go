package gossip

import (
	"fmt"

	"github.com/hashicorp/memberlist"

	"cube/api"
)

// delegate receives callbacks from memberlist. Most are invoked with a memberlist lock held, so they must not block or
// call back into memberlist.
type delegate struct{ p *Pool }

// NodeMeta returns this agent's metadata.
func (d *delegate) NodeMeta(int) []byte {
	d.p.mu.Lock()
	defer d.p.mu.Unlock()
	b, err := encodeMeta(d.p.self, d.p.incarnation)
	if err != nil {
		return nil // can't happen: New and Update validate the metadata
	}
	return b
}

// NotifyMsg handles a leave message and rebroadcasts it if it hasn't been seen before.
func (d *delegate) NotifyMsg(b []byte) {
	if m, ok := decodeLeaveMessage(b); ok && d.p.table.markLeaving(m.name, m.incarnation) {
		d.p.leaveMessages.QueueBroadcast(m)
	}
}

// GetBroadcasts returns the leave messages queued for broadcast.
func (d *delegate) GetBroadcasts(overhead, limit int) [][]byte {
	return d.p.leaveMessages.GetBroadcasts(overhead, limit)
}

func (d *delegate) LocalState(bool) []byte        { return nil }
func (d *delegate) MergeRemoteState([]byte, bool) {}

func (d *delegate) NotifyJoin(n *memberlist.Node)   { d.recordAlive(n) }
func (d *delegate) NotifyUpdate(n *memberlist.Node) { d.recordAlive(n) }
func (d *delegate) NotifyLeave(n *memberlist.Node)  { d.p.table.markGone(n.Name) }

func (d *delegate) recordAlive(n *memberlist.Node) {
	if m, incarnation, err := decodeNode(n); err == nil { // NotifyAlive has already rejected invalid members
		d.p.table.markAlive(m, incarnation)
	}
}

// NotifyAlive rejects members of other clusters. This includes members that we hear about from an agent that has no
// cluster ID yet. It also rejects invalid names, because the names of servers end up in hints.
func (d *delegate) NotifyAlive(n *memberlist.Node) error {
	m, _, err := decodeNode(n)
	if err != nil {
		return err
	}
	if own := d.p.cluster(); otherCluster(own, m.ClusterID) {
		return d.reject(n, m.ClusterID, own)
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
	if d.p.conflicts.allow() {
		d.p.log.Warn("rejected agent from another cluster", "agent", n.Name, "address", n.Address(),
			"cluster", remote, "own_cluster", own)
	}
	return fmt.Errorf("the peer belongs to cluster %s, but this agent belongs to cluster %s", remote, own)
}

// NotifyConflict is called when two addresses claim the same name.
func (d *delegate) NotifyConflict(existing, other *memberlist.Node) {
	if d.p.conflicts.allow() {
		d.p.log.Warn("two addresses claim the same agent ID: the agent has moved, or its data directory was copied",
			"agent", existing.Name, "address", existing.Address(), "other", other.Address())
	}
}
