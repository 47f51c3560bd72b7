package gossip

import (
	"github.com/hashicorp/memberlist"

	"cube/api"
	"cube/internal/model"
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
	m, ok := decodeLeaveMessage(b)
	if !ok {
		return
	}
	isNew := d.p.table.markLeaving(m.name, m.incarnation)
	if isNew {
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
		model.Sanitize(&m)
		if m.Role == api.RoleClient {
			m.NodeID = m.ID // a client can't speak for another node
		}
		d.p.table.markAlive(m, incarnation)
	}
}

// NotifyConflict is called when two addresses claim the same name.
func (d *delegate) NotifyConflict(existing, other *memberlist.Node) {
	d.p.conflicts.Do(func() {
		d.p.log.Warn("two addresses claim the same agent ID: the agent has moved, or its data directory was copied",
			"agent", existing.Name, "address", existing.Address(), "other", other.Address())
	})
}
