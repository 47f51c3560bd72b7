package fsm

import (
	"cmp"
	"slices"
	"time"

	"cube/api"
	"cube/api/reason"
)

// Lease says that a node freezes the writers of a volume unless a majority of the servers keeps granting it.
// The grants themselves are not in the state. See "A lease keeps two copies apart" in agent/server/machines/DESIGN.md.
type Lease struct {
	NodeID, Volume string
	State          LeaseState
	Fence          uint64 `json:",omitempty"` // the entry that has fenced it
	// Frozen is the latest moment at which a writer can have run. It is set once the lease has expired.
	Frozen time.Time `json:",omitzero"`
}

// LeaseState is where a Lease has got to.
type LeaseState string

const (
	LeaseHeld    LeaseState = "held"    // the servers grant it
	LeaseFenced  LeaseState = "fenced"  // they don't, but earlier grants may still be valid
	LeaseExpired LeaseState = "expired" // no writer runs, so the volume may get another home
)

// LeaseStep is what ChangeLeases does.
type LeaseStep string

const (
	LeaseRecord LeaseStep = "record" // the node has reported that it enforces the lease
	LeaseFence  LeaseStep = "fence"
	LeaseExpire LeaseStep = "expire"
	LeaseLift   LeaseStep = "lift" // the writers may go on, so a restore that has yet to switch ends
	LeaseEnd    LeaseStep = "end"  // likewise, and the node stops enforcing the lease
)

// ChangeLeases takes some of a node's leases one step further. It skips those for which the step is out of date.
type ChangeLeases struct {
	Node    string
	Volumes []string
	Step    LeaseStep
	// Seen is the index that the node knew for LeaseRecord, and that a majority had applied for LeaseExpire.
	Seen   uint64    `json:",omitempty"`
	Frozen time.Time `json:",omitzero"` // for LeaseExpire
}

func (c *ChangeLeases) apply(s *state, _ string) Result {
	for _, volume := range c.Volumes {
		l := s.Lease(c.Node, volume)
		isHome := s.IsHomeOn(c.Node, volume)
		switch {
		case c.Step == LeaseRecord && l.State == "" && s.mayRecordLease(c.Node, volume, c.Seen):
			s.putLease(Lease{NodeID: c.Node, Volume: volume, State: LeaseHeld})
		case c.Step == LeaseFence && l.State == LeaseHeld:
			l.State, l.Fence = LeaseFenced, s.index
			s.putLease(l)
		case c.Step == LeaseExpire && l.State == LeaseFenced && l.Fence <= c.Seen:
			l.State = LeaseExpired
			l.Frozen = c.Frozen
			s.putLease(l)
		case c.Step == LeaseLift && l.Fence > 0 && isHome:
			s.revertRestores(l)
			s.putLease(Lease{NodeID: c.Node, Volume: volume, State: LeaseHeld})
		case c.Step == LeaseEnd:
			s.endLeases(func(other Lease) bool { return other == l })
		}
	}
	return s.done()
}

// mayRecordLease refuses a report from before the job's current version. The node may have heard since that an
// intermediate version needed no lease.
func (t *tables) mayRecordLease(node, volume string, seen uint64) bool {
	n, ok := t.nodes.get(node)
	j := t.FailoverJob(node, volume)
	return ok && n.node.Attributes[api.AttributeLease] != "" && j != nil && j.SubmitIndex <= seen
}

func (s *state) putLease(l Lease) {
	s.leases = slices.Clone(s.leases)
	if i, found := s.findLease(l.NodeID, l.Volume); found {
		s.leases[i] = l
	} else {
		s.leases = slices.Insert(s.leases, i, l)
	}
	s.touch(WatchKey{Table: TableVolumes})
}

func (s *state) endLeases(selects func(Lease) bool) {
	if !slices.ContainsFunc(s.leases, selects) {
		return
	}
	for _, l := range s.leases {
		if selects(l) {
			s.revertRestores(l)
		}
	}
	s.leases = slices.DeleteFunc(slices.Clone(s.leases), selects)
	s.touch(WatchKey{Table: TableVolumes})
}

// revertRestores ends the restores that rely on a lease having expired.
func (s *state) revertRestores(l Lease) {
	if l.State != LeaseExpired {
		return
	}
	for _, m := range s.volumes.moves {
		if m.IsRestore() && m.From == l.NodeID && m.Volume.Name == l.Volume && m.Cancelable() {
			revert := AdvanceVolumeMove{ID: m.ID, Stage: api.MoveReverting,
				Failure: reason.VolumeNodeBack.New(m.FromName)}
			revert.apply(s, "") // It is refused if the move has just been reverted with its set.
		}
	}
}

// distrustLeases ends the leases that their nodes may no longer enforce. Those of replaced copies stay, so that such a
// copy's writers are never thawed.
func (s *state) distrustLeases(onNode func(id string) bool) {
	s.endLeases(func(l Lease) bool { return onNode(l.NodeID) && s.IsHomeOn(l.NodeID, l.Volume) })
}

// noteLeaseSupport ends the leases of a node whose agent has been downgraded, or has lost its rights.
func (s *state) noteLeaseSupport(n *api.Node) {
	if n.Attributes[api.AttributeLease] == "" {
		s.distrustLeases(func(id string) bool { return id == n.ID })
	}
}

func (t *tables) findLease(node, volume string) (int, bool) {
	return slices.BinarySearchFunc(t.leases, Lease{NodeID: node, Volume: volume}, func(a, b Lease) int {
		return cmp.Or(cmp.Compare(a.NodeID, b.NodeID), cmp.Compare(a.Volume, b.Volume))
	})
}

// Lease returns the zero value unless the node has reported that it enforces the volume's lease.
func (t *tables) Lease(node, volume string) Lease {
	if i, found := t.findLease(node, volume); found {
		return t.leases[i]
	}
	return Lease{}
}

// Leases returns all leases, by node and volume. The caller must not modify the result.
func (t *tables) Leases() []Lease { return t.leases }

// LeasesOn is like Leases for one node.
func (t *tables) LeasesOn(node string) []Lease {
	first, _ := t.findLease(node, "")
	end, _ := t.findLease(node+"\x00", "")
	return t.leases[first:end]
}

// IsHomeOn reports whether a node has the copy of a volume that tasks use, or wait for.
func (t *tables) IsHomeOn(node, volume string) bool { return t.VolumeAt(node, volume).ID != "" }

// FailoverJob returns the owner of a volume whose home is on the node, if that asks for its failover. Otherwise, it
// returns nil.
func (t *tables) FailoverJob(node, volume string) *api.Job {
	for _, b := range t.volumes.bindingsOnNode(node, volume) {
		if b.Borrowed || b.Use.Unused || b.Label.Kind != api.VolumeOwn {
			continue
		}
		if j := t.currentJob(b.Job); j.FailsOver() && !j.Replicates(b.Slot, volume) {
			return j
		}
	}
	return nil
}

// IsOutOfOrder reports whether a node that is up has confirmed that a job can't write to one of its leased volumes:
// the engine or the directory is gone, and none of the writers answers. Nor can it once its failover is half done.
func (t *tables) IsOutOfOrder(node string, j *api.Job) bool {
	n, ok := t.nodes.get(node)
	if !ok || j == nil || n.node.Status == api.NodeDown {
		return false
	}
	return slices.ContainsFunc(t.LeasesOn(node), func(l Lease) bool {
		if t.FailoverJob(node, l.Volume) != j {
			return false
		}
		if l.State == LeaseExpired && t.isLeftBehind(l, j) {
			return true
		}
		isGone := n.node.EngineLost() || n.node.Volume(l.Volume) == nil
		return isGone && !slices.ContainsFunc(t.liveAllocations(n.handle), func(a allocation) bool {
			return a.phase == api.PhaseRunning && !a.silent() && t.taskOf(&a).Uses(l.Volume)
		})
	})
}

// isLeftBehind reports whether a volume must be on one node with another of its job, and isn't.
func (t *tables) isLeftBehind(l Lease, j *api.Job) bool {
	for _, b := range t.volumes.bindingsOnNode(l.NodeID, l.Volume) {
		hasLeft := func(o api.VolumeBinding) bool {
			isTied := !b.Use.Unused && !o.Use.Unused && (j.Together || o.Instance() == b.Instance())
			return isTied && o.NodeID != l.NodeID && o.NodeID != ""
		}
		if b.Job == j.Name && slices.ContainsFunc(t.volumes.bindingsOfJob(b.Job, ""), hasLeft) {
			return true
		}
	}
	return false
}

// IsFencedInPlace reports whether a volume may be restored elsewhere although its node is up.
func (t *tables) IsFencedInPlace(node, volume string) bool {
	return t.Lease(node, volume).State == LeaseExpired && t.IsOutOfOrder(node, t.FailoverJob(node, volume))
}

func (t *tables) persistLeases(k *snapshotWriter) {
	for _, l := range t.leases {
		k.json(l)
		if !k.row() {
			return
		}
	}
}

func (s *state) restoreLease(r *reader) {
	var l Lease
	r.json(&l)
	s.leases = append(s.leases, l)
}
