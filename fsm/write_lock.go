package fsm

import (
	"slices"

	"cube/api"
	"cube/api/reason"
)

// All nodes that offer a shared directory see the same files, so none of them can keep a second writer out. The servers
// do that with an api.WriteLock, which a single writer gets when it is placed.

// WriteLocks returns all locks, oldest first.
func (s *Snapshot) WriteLocks() []api.WriteLock { return s.writeLocks }

// LockedBy returns the shared directories for which a node has locks. The node may have been removed.
func (t *tables) LockedBy(node string) (directories []string) {
	for _, l := range t.writeLocks {
		if l.NodeID == node && !slices.Contains(directories, l.Directory) {
			directories = append(directories, l.Directory)
		}
	}
	return directories
}

// checkSharedMounts returns a rejection reason if a new instance can't have its shared directories on the node.
func (t *tables) checkSharedMounts(n *api.Node, j *api.Job, task *api.Task) api.Reason {
	for _, m := range task.SharedMounts {
		if why := n.LacksSharedDirectory(j, &m); why != "" {
			return why
		}
		for _, l := range t.writeLocks {
			if l.Directory == m.Source && m.Access == api.AccessSingleWriter {
				return reason.WriteLocked.New(l.Directory, l.NodeName)
			}
		}
	}
	return ""
}

func (s *state) lock(node string, l api.WriteLock) {
	n, _ := s.nodes.get(node)
	l.NodeID, l.NodeName = n.id, n.node.Name
	l.Machine = n.node.Machine()
	s.writeLocks = append(slices.Clip(s.writeLocks), l)
}

// lockNewlyShared covers the instances that mounted a directory as a volume before the node's configuration shared it.
func (s *state) lockNewlyShared(n *api.Node) {
	if len(n.SharedDirectories) == 0 {
		return
	}
	for _, a := range s.liveAllocations(s.handles[n.ID]) {
		for _, v := range s.volumesOf(&a) {
			if v.Access != api.AccessSingleWriter || n.SharedDirectory(v.Source) == nil {
				continue
			}
			own := func(l api.WriteLock) bool { return l.Allocation == a.id && l.Directory == v.Source }
			if !slices.ContainsFunc(s.writeLocks, own) {
				s.lock(n.ID, api.WriteLock{Directory: v.Source, Allocation: a.id, Job: s.names[a.job], Late: true})
			}
		}
	}
}

func (s *state) unlock(selects func(api.WriteLock) bool) {
	if slices.ContainsFunc(s.writeLocks, selects) {
		s.writeLocks = slices.DeleteFunc(slices.Clone(s.writeLocks), selects)
		s.resourcesFreed()
	}
}

// accountedFor reports whether a node runs nothing but its live allocations.
func (t *tables) accountedFor(node string) bool {
	n, _ := t.nodes.get(node)
	return t.controls(node) && !n.node.Restored
}

// unlockEnded releases the locks of an allocation that has ended. A lost allocation may still be running, so it keeps
// its locks until its node is accounted for.
func (s *state) unlockEnded(id api.ID, phase api.Phase) {
	s.unlock(func(l api.WriteLock) bool {
		if l.Allocation != id {
			return false
		}
		return phase != api.PhaseLost || s.accountedFor(l.NodeID)
	})
}

// unlockLeftovers releases the locks of a node's ended allocations if the node is ready. A ready node has stopped its
// lost instances.
func (s *state) unlockLeftovers(node string) {
	s.unlock(func(l api.WriteLock) bool {
		a, known := s.allocations.get(l.Allocation)
		live := known && a.live()
		return l.NodeID == node && !live && s.accountedFor(node)
	})
}

func (t *tables) sharedMountsOf(a *allocation) []api.VolumeRequest {
	if task := t.taskOf(a); task != nil {
		return task.SharedMounts
	}
	return nil
}

// hasItsLocks reports whether an allocation still holds its locks, or needs none.
func (t *tables) hasItsLocks(a *allocation) bool {
	return len(t.taskOf(a).LockedDirectories()) == 0 ||
		slices.ContainsFunc(t.writeLocks, func(l api.WriteLock) bool { return l.Allocation == a.id })
}

// inheritLocks gives a new node the locks that its machine had under another identity. A rejoin ends the earlier
// instances, so nobody has to state that the machine is off.
func (s *state) inheritLocks(n *api.Node) {
	if n.Machine() == "" || len(n.SharedDirectories) == 0 {
		return
	}
	s.writeLocks = slices.Clone(s.writeLocks)
	for i, l := range s.writeLocks {
		if l.Machine == n.Machine() {
			s.writeLocks[i].NodeID = n.ID
		}
	}
	for _, old := range s.nodes.rows.Items() { // The old node looks ready for a while, and must not get a lock.
		sameMachine := old.node.Name == n.Name && old.node.Machine() == n.Machine()
		if old.id != n.ID && sameMachine {
			old.node = new(*old.node)
			old.node.SharedDirectories = nil
			s.putNode(old)
		}
	}
}

// lockAfterRestore locks each writable shared directory for each node that has it. Any node may run a writer that was
// placed after the snapshot.
func (s *state) lockAfterRestore() {
	for _, n := range s.nodes.rows.Items() {
		for _, d := range n.node.SharedDirectories {
			if !d.ReadOnly {
				s.lock(n.id, api.WriteLock{Directory: d.Name})
			}
		}
	}
}

// ReleaseWriteLocks ends the locks of a node that is down or removed. The guard asks whether its machine is off.
type ReleaseWriteLocks struct{ Node string }

func (b *ReleaseWriteLocks) apply(s *state, _ string) Result {
	if n, ok := s.nodes.get(b.Node); ok {
		if n.node.Status != api.NodeDown {
			return refused(s.index, api.Errorf(api.CodeConflict, "node %s is not down", n.node.Name))
		}
		// The allocations that are still live tolerate a disconnect. Mark the writers among them as lost, or they would
		// resume without their locks.
		for _, a := range s.liveAllocations(n.handle) {
			if len(s.taskOf(&a).LockedDirectories()) > 0 {
				j := s.jobs.get(s.names[a.job])
				s.markLost(j, a, whyLost(n.node))
				s.evaluate(j, api.CauseNodeDown, n.id, nil)
			}
		}
	}
	s.unlock(func(l api.WriteLock) bool { return l.NodeID == b.Node })
	return s.done()
}

func (t *tables) persistWriteLocks(k *snapshotWriter) {
	for _, l := range t.writeLocks {
		k.json(l)
		if !k.row() {
			return
		}
	}
}

func (s *state) restoreWriteLock(r *reader) {
	var l api.WriteLock
	r.json(&l)
	s.writeLocks = append(s.writeLocks, l)
}
