package fsm

import (
	"slices"

	"cube/api"
)

// IsLastResort reports whether other tasks may still call an instance that was lost, because it may have outlived its
// agent. After a recovery, this holds until the node reports on the instance. The answer only changes together with the
// allocation, its job, its node or TableVolumes.
func (s *Snapshot) IsLastResort(id api.ID) bool {
	a, _ := s.allocations.get(id)
	if !a.lastResort || a.live() {
		return a.lastResort && a.wanted()
	}
	n := s.Node(s.names[a.node])
	// Outside the tunnel, another machine could get the node's address, and answer on the instance's port.
	inTunnel := n.Network.Address.IsValid() && n.Network.Network == s.network
	restoring := slices.ContainsFunc(s.volumesOf(&a), func(v api.VolumeRequest) bool {
		return slices.Contains(n.MovingVolumes, v.Source)
	})
	nodeDown := n.Status == api.NodeDown && !n.Restored
	if !nodeDown || !inTunnel || restoring {
		return false
	}
	return s.mayBeRecovered(&a)
}

// mayBeLastResort reports whether an allocation that is about to be lost serves its slot alone. Tasks that fail over
// are left out, because only their checks could tell that an instance is no longer the primary.
func (t *tables) mayBeLastResort(a *allocation) bool {
	task := t.taskOf(a)
	serves := a.countsHealthy() || a.lastResort
	if task == nil || !serves {
		return false
	}
	closesWhenUnhealthy := func(p api.Port) bool { return p.OnUnhealthy == api.PortClose }
	if task.HasStandbys() || slices.ContainsFunc(task.Ports, closesWhenUnhealthy) {
		return false
	}
	newerOrLive := func(o allocation) bool { return o.id > a.id || (o.id < a.id && o.live()) }
	return !slices.ContainsFunc(t.allocations.ofSlot(a.job, a.task, a.slot), newerOrLive)
}

// endLastResortsOn clears lastResort on the instances that a returning node has not recovered. Otherwise, they would
// get traffic if the node went down again.
func (s *state) endLastResortsOn(old *api.Node) {
	if old == nil || old.Status != api.NodeDown {
		return
	}
	for _, a := range s.allocationsOn(s.handles[old.ID]) {
		if a.lastResort && !a.live() {
			s.endLastResort(a.id)
		}
	}
}

// endLastResort clears an allocation's lastResort flag. It doesn't change the modify index, because neither users nor
// the node see the flag.
func (s *state) endLastResort(id api.ID) {
	a, _ := s.allocations.get(id)
	a.lastResort = false
	s.allocations.rows.Set(a)
	s.touch(WatchKey{Table: TableAllocations, ID: id})
}
