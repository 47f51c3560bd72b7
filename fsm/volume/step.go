// Package volume is the life of a volume and its copies, as one pure function. See DESIGN.md.
package volume

import (
	"cmp"
	"slices"

	"cube/api"
)

// Event is something that happens to a volume.
type Event interface{ apply(*row) }

// Step returns what becomes of a volume. It doesn't modify v. If no copy is left, the volume has ended.
func Step(v api.Volume, e Event) api.Volume {
	r := &row{v}
	r.Copies = slices.Clone(v.Copies)
	e.apply(r)
	slices.SortStableFunc(r.Copies, func(a, b api.Copy) int {
		return cmp.Or(cmp.Compare(a.NodeID, b.NodeID), cmp.Compare(a.State, b.State), cmp.Compare(a.ID, b.ID))
	})
	return r.Volume
}

// Node is where an event happens.
type Node struct{ ID, Name string }

func (n Node) copy(id string, state api.CopyState) api.Copy {
	return api.Copy{ID: id, NodeID: n.ID, NodeName: n.Name, State: state}
}

type row struct{ api.Volume }

func (r *row) add(c api.Copy) { r.Copies = append(r.Copies, c) }

func (r *row) drop(node string, states ...api.CopyState) {
	r.Copies = slices.DeleteFunc(r.Copies, func(c api.Copy) bool {
		return c.NodeID == node && slices.Contains(states, c.State)
	})
}

func (r *row) has(state api.CopyState, id string) bool {
	return slices.ContainsFunc(r.Copies, func(c api.Copy) bool { return c.State == state && c.ID == id })
}

// leaveHome marks the home as a replaced copy. It drops a home that has no ID, because that copy could never be
// recognized again.
func (r *row) leaveHome() {
	home := r.Home()
	if home == nil {
		return
	}
	if home.ID == "" {
		r.drop(home.NodeID, home.State)
		return
	}
	home.State = api.CopyReplaced
}

// Placed is the placement of a slot that writes to the volume.
type Placed struct{ Node Node }

func (e Placed) apply(r *row) {
	r.Found = false
	if r.Home() == nil {
		r.add(e.Node.copy("", api.CopyPending))
	}
}

// Seen is a node's report of the copy that it has under the volume's name.
type Seen struct {
	Node   Node
	Record api.CopyRecord
	// Trusted means that the servers may have missed a switch, so they believe what the copy says it has replaced.
	Trusted bool
	// Restored has the IDs of the copies that were homes in the snapshot, while a restored cluster is on hold.
	Restored []string
}

func (e Seen) apply(r *row) {
	c := e.Node.copy(e.Record.ID, api.CopyCurrent)
	c.Replaces, c.Chosen = e.Record.Replaces, e.Record.Chosen
	c.Unfilled = !e.Record.Filled
	if e.Record.Emptied || e.Record.MarkedReplaced {
		c.State = api.CopyMissing
	}
	if e.isHome(r) {
		*r.Home() = c
		r.drop(e.Node.ID, api.CopyConflicting, api.CopyReplaced)
		return
	}
	replaced := e.isReplaced(r)
	conflicting := r.has(api.CopyConflicting, c.ID)
	Unseen{e.Node.ID}.apply(r)
	incoming := r.CopyOnNode(e.Node.ID, api.CopyIncoming)
	switch {
	case replaced:
		c.State = api.CopyReplaced
	case incoming != nil && !conflicting:
		incoming.ID = c.ID
		return
	case r.Home() != nil || conflicting:
		c.State = api.CopyConflicting
	case r.Found && e.Record.Label.Kind == r.Kind:
		// The row may have been created from a copy in the trash, which can have an earlier owner.
		r.Owner = cmp.Or(e.Record.Label.Owner, r.Owner)
	}
	r.add(c)
	if e.Trusted || r.Found {
		e.followSuccessors(r)
	}
}

func (e Seen) isHome(r *row) bool {
	home := r.Home()
	switch {
	case home == nil || home.NodeID != e.Node.ID:
		return false
	case home.State == api.CopyPending:
		return !e.isReplaced(r)
	default: // A copy that is filled in the same directory gets its ID once the files are in place.
		return e.Record.Continues(home.ID)
	}
}

func (e Seen) isReplaced(r *row) bool {
	if home := r.Home(); home != nil && slices.Contains(home.Replaces, e.Record.ID) {
		return true
	}
	return e.Record.MarkedReplaced || r.has(api.CopyReplaced, e.Record.ID)
}

// followSuccessors catches up on the switches that the servers have missed. The nodes may connect in any order.
func (e Seen) followSuccessors(r *row) {
	for {
		home := r.Home()
		if home == nil || home.ID == "" {
			return
		}
		i := slices.IndexFunc(r.Copies, func(c api.Copy) bool {
			if c.State != api.CopyConflicting {
				return false
			}
			return slices.Contains(c.Replaces, home.ID) || e.isLaterBranch(c, *home)
		})
		if i < 0 {
			return
		}
		r.Copies[i].State = api.CopyCurrent
		switch {
		case home.State == api.CopyMissing: // If it returns, it is replaced or conflicting.
			r.drop(home.NodeID, api.CopyMissing)
		case slices.Contains(r.Copies[i].Replaces, home.ID):
			home.State = api.CopyReplaced
		default:
			home.State = api.CopyConflicting
		}
	}
}

// isLaterBranch reports whether both copies have replaced the snapshot's home, and c did so last. That happens if the
// cluster was restored before, and then ran without the machine that has the other copy.
func (e Seen) isLaterBranch(c, other api.Copy) bool {
	isFork := func(id string) bool { return slices.Contains(other.Replaces, id) && slices.Contains(e.Restored, id) }
	return c.Chosen.After(other.Chosen) && !slices.Contains(other.Replaces, c.ID) &&
		slices.ContainsFunc(c.Replaces, isFork)
}

// Unseen means that a node has no copy under the volume's name.
type Unseen struct{ Node string }

func (e Unseen) apply(r *row) {
	r.drop(e.Node, api.CopyConflicting, api.CopyReplaced)
	if r.Found || r.Kind == api.VolumePerNode {
		r.drop(e.Node, api.CopyCurrent, api.CopyMissing)
	}
	if c := r.CopyOnNode(e.Node, api.CopyCurrent); c != nil {
		c.State = api.CopyMissing
	}
}

// Trashed is a node's report of all the volume's copies in its trash.
type Trashed struct {
	Node Node
	IDs  []string
}

func (e Trashed) apply(r *row) {
	r.drop(e.Node.ID, api.CopyTrashed)
	for _, id := range e.IDs {
		r.add(e.Node.copy(id, api.CopyTrashed))
	}
}

// Rejoined means that the machine with a copy has become another node.
type Rejoined struct {
	Copy api.Copy
	As   Node
}

func (e Rejoined) apply(r *row) {
	if c := r.CopyOnNode(e.Copy.NodeID, e.Copy.State); c != nil {
		c.NodeID, c.NodeName = e.As.ID, e.As.Name
	}
}

// Filling is the start of a move, a restore, an import or a recovery.
type Filling struct{ Node Node }

func (e Filling) apply(r *row) {
	r.drop(e.Node.ID, api.CopyIncoming)
	r.add(e.Node.copy("", api.CopyIncoming))
}

// Abandoned ends a Filling that has failed.
type Abandoned struct{ Node string }

func (e Abandoned) apply(r *row) { r.drop(e.Node, api.CopyIncoming) }

// Switched makes the incoming copy the current one. What was in its directory comes back as Trashed.
type Switched struct {
	Node Node
	ID   string
}

func (e Switched) apply(r *row) {
	r.leaveHome()
	r.drop(e.Node.ID, api.CopyIncoming, api.CopyConflicting, api.CopyReplaced)
	r.add(e.Node.copy(e.ID, api.CopyCurrent))
	r.Found = false
}

// Released gives up the home. With Stay, the next copy that its node reports takes its place.
type Released struct{ Stay bool }

func (e Released) apply(r *row) {
	home := r.Home()
	if home == nil {
		return
	}
	node := Node{home.NodeID, home.NodeName}
	r.leaveHome()
	if e.Stay {
		r.add(node.copy("", api.CopyPending))
	}
}

// HandedOver gives the volume to another job.
type HandedOver struct{ Owner string }

func (e HandedOver) apply(r *row) {
	r.Owner = e.Owner
	r.Found = r.ContestedCopy() != nil
}

// Purged sets api.Volume.LastUse.
type Purged struct{ Use api.VolumeUse }

func (e Purged) apply(r *row) { r.LastUse = e.Use }

// StandbyBegun gives the volume a standby, which has no files yet.
type StandbyBegun struct {
	Node    Node
	ID      string
	Primary api.Primary
	Index   uint64 // of the log entry
}

func (e StandbyBegun) apply(r *row) {
	r.Standby = api.Standby{ID: e.ID, Stage: api.StandbyCopying, Changed: e.Index, Primary: e.Primary}
	r.add(e.Node.copy(e.ID, api.CopyStandby))
}

// StandbyChanged replaces what the row says about its standby, but not which copy that is.
type StandbyChanged struct{ Standby api.Standby }

func (e StandbyChanged) apply(r *row) { r.Standby = e.Standby }

// StandbyEnded leaves the standby's copy to be discarded. With Keep, the row forgets the copy instead. A node's standby
// that no row lists becomes a replaced copy.
type StandbyEnded struct {
	Keep  bool
	Index uint64 // of the log entry
}

func (e StandbyEnded) apply(r *row) {
	if c := r.StandbyCopy(); c != nil && e.Keep {
		ended := c.ID
		r.Copies = slices.DeleteFunc(r.Copies, func(c api.Copy) bool { return c.ID == ended })
	}
	r.Standby = api.Standby{Changed: e.Index, Primary: r.Standby.Primary}
}

// StandbysSeen is a node's report of all the standbys on its disk.
type StandbysSeen struct {
	Node string
	IDs  []string
}

func (e StandbysSeen) apply(r *row) {
	r.Copies = slices.DeleteFunc(r.Copies, func(c api.Copy) bool {
		hasEnded := c.State == api.CopyStandby && c.ID != r.Standby.ID
		return hasEnded && c.NodeID == e.Node && !slices.Contains(e.IDs, c.ID)
	})
}
