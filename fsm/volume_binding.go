package fsm

import (
	"cmp"
	"iter"
	"slices"

	"cube/api"
	"cube/api/reason"
	"cube/fsm/rowtree"
	"cube/internal/lib/model"
)

// volumeTables holds slot-to-volume bindings and volume moves. Rows outlive the jobs and nodes they refer to, so they
// store names instead of handles.
type volumeTables struct {
	bySlot rowtree.Tree[api.VolumeBinding]
	byNode rowtree.Tree[api.VolumeBinding]
	moves  []*api.VolumeMove // moves is ordered oldest first and is copy-on-write.

	backups  rowtree.Tree[BackedUpVolume]
	replaced rowtree.Dense[string] // see markReplaced
}

func newVolumeTables() volumeTables {
	slots := func(a, b *api.VolumeBinding) int {
		return cmp.Or(cmp.Compare(a.Volume, b.Volume), cmp.Compare(a.Job, b.Job), cmp.Compare(a.Slot, b.Slot),
			cmp.Compare(a.Task, b.Task))
	}
	return volumeTables{
		bySlot: rowtree.New(func(a, b *api.VolumeBinding) bool {
			return cmp.Or(cmp.Compare(a.Job, b.Job), slots(a, b)) < 0
		}),
		byNode: rowtree.New(func(a, b *api.VolumeBinding) bool {
			return cmp.Or(cmp.Compare(a.NodeID, b.NodeID), slots(a, b)) < 0
		}),
		backups:  newBackedUpVolumes(),
		replaced: rowtree.NewDense(func(a, b string) bool { return a < b }),
	}
}

func (t *volumeTables) put(b api.VolumeBinding) {
	t.remove(b)
	t.bySlot.Set(b)
	t.byNode.Set(b)
}

func (t *volumeTables) remove(b api.VolumeBinding) {
	if old, ok := t.bySlot.Delete(b); ok {
		t.byNode.Delete(old)
	}
}

func (t *volumeTables) copy() volumeTables {
	return volumeTables{bySlot: t.bySlot.Copy(), byNode: t.byNode.Copy(), moves: t.moves, backups: t.backups.Copy(),
		replaced: t.replaced.Copy()}
}

// of returns the binding for the given slot and volume.
func (t *volumeTables) of(job *api.Job, task string, slot uint32, volume string) (api.VolumeBinding, bool) {
	var candidates []api.VolumeBinding
	first := api.VolumeBinding{Volume: volume, Job: job.VolumeOwner(), Slot: slot}
	t.bySlot.Ascend(first, func(b api.VolumeBinding) bool {
		same := b.Volume == volume && b.Job == first.Job && b.Slot == slot
		if same {
			candidates = append(candidates, b)
		}
		return same
	})
	return job.BindingOf(task, candidates)
}

// on returns all bindings for the named volume on the given node.
func (t *volumeTables) on(node, volume string) (out []api.VolumeBinding) {
	t.byNode.Ascend(api.VolumeBinding{NodeID: node, Volume: volume}, func(b api.VolumeBinding) bool {
		same := b.NodeID == node && b.Volume == volume
		if same {
			out = append(out, b)
		}
		return same
	})
	return out
}

// copiesOf returns a job's bindings, grouped by node, volume and task.
func (t *volumeTables) copiesOf(job string) (copies [][]api.VolumeBinding) {
	position := map[[3]string]int{}
	t.bySlot.Ascend(api.VolumeBinding{Job: job}, func(b api.VolumeBinding) bool {
		if b.Job != job {
			return false
		}
		k := [3]string{b.NodeID, b.Volume, b.Task}
		if _, ok := position[k]; !ok {
			position[k] = len(copies)
			copies = append(copies, nil)
		}
		copies[position[k]] = append(copies[position[k]], b)
		return true
	})
	return copies
}

// nodesOf returns the IDs of the nodes on which a job is bound to a volume.
func (t *volumeTables) nodesOf(job, volume string, onlyUsed bool) (nodes []string) {
	for _, bound := range t.copiesOf(job) {
		if b := bound[0]; b.Volume == volume && !(onlyUsed && b.Use.Unused) {
			nodes = append(nodes, b.NodeID)
		}
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// unbound reports whether no slot is bound to the named volume on the given node.
func (t *volumeTables) unbound(node, volume string) bool {
	found := false
	t.byNode.Ascend(api.VolumeBinding{NodeID: node, Volume: volume}, func(b api.VolumeBinding) bool {
		found = b.NodeID == node && b.Volume == volume
		return false
	})
	return !found
}

// checkBindings returns the reason the slot cannot run on the given node, or "" if all of the slot's volume data is on
// that node.
func (t *tables) checkBindings(job *api.Job, task string, slot uint32, node string) api.Reason {
	for _, volume := range job.BoundVolumes(job.Task(task)) {
		n, _ := t.nodes.get(node)
		if b, ok := t.volumes.of(job, task, slot, volume); ok && !b.Allows(n.node) {
			return b.Lacks(n.node)
		}
	}
	return t.checkHostBindings(job, task, slot, node)
}

// checkLostVolumes returns a rejection reason if the placement would replace a slot's lost volume with an empty one.
func (t *tables) checkLostVolumes(job *api.Job, p *model.Placement) api.Reason {
	for _, volume := range job.BoundVolumes(job.Task(p.Task)) {
		n, _ := t.nodes.get(p.Node)
		if b, ok := t.volumes.of(job, p.Task, p.Slot, volume); ok && b.Lost(n.node) {
			return reason.VolumeMissing.New(volume)
		}
	}
	return ""
}

// bind binds the placement's slot to its writable volumes. This must happen at placement time, because an instance
// could write data and its node could go down before reporting that the instance has started.
func (s *state) bind(job *api.Job, p *model.Placement) {
	for _, v := range job.Task(p.Task).Volumes {
		if !v.Reads() && s.volumes.unbound(p.Node, v.Source) {
			// This volume is being claimed, so wake any jobs that were waiting for it. They may now be able to use a
			// different volume.
			s.resourcesFreed()
		}
	}
	for _, volume := range job.BoundVolumes(job.Task(p.Task)) {
		n, _ := s.nodes.get(p.Node)
		b := api.VolumeBinding{Job: job.VolumeOwner(), Task: p.Task, Slot: p.Slot, Volume: volume, NodeID: p.Node,
			NodeName: n.node.Name, Pending: true}
		if v := n.node.Volume(volume); v != nil {
			b.Copy = v.ID
			b.Pending = false
		}
		requests := api.VolumeClaims(job.Task(p.Task).Volumes)
		r := &requests[slices.IndexFunc(requests, func(r api.VolumeRequest) bool { return r.Source == volume })]
		b.Borrowed, b.Use = r.Borrowed, job.Task(p.Task).UseOf(volume)
		_, bound := s.volumes.of(job, p.Task, p.Slot, volume)
		// The placement may be of a release step or an older version. If that version begins a new copy, nobody has
		// consented to its loss yet.
		if owner := s.currentJob(b.Job); owner != nil {
			if use := s.mountOf(owner, []api.VolumeBinding{b}).use(); bound || job.Parent != "" || !use.Unused {
				b.Use = use
			}
		}
		s.volumes.put(b)
	}
}

// refreshBindings updates a node's bindings when it registers. The node may have been renamed. After a restore, it
// may also have replaced a volume since the snapshot was taken.
func (s *state) refreshBindings(n *api.Node) {
	replaced := false
	for _, v := range n.Volumes {
		for _, b := range s.volumes.on(n.ID, v.Name) {
			if b.Pending {
				b.Pending = false
				b.Copy = v.ID
				s.volumes.put(b)
			}
			if v.ID != b.Copy || v.Replaced || v.Emptied {
				replaced = true
			} else if b.NodeName != n.Name {
				b.NodeName = n.Name
				s.volumes.put(b)
				s.resourcesFreed()
			}
		}
	}
	if replaced {
		s.stopWithoutData(n.ID)
	}
}

// stopWithoutData stops any instances on the given node whose volume data is not on that node.
func (s *state) stopWithoutData(node string) {
	for _, a := range s.liveAllocations(s.handles[node]) {
		j := s.jobs.get(s.names[a.job])
		version, task := j.version(uint64(a.version)).job, s.names[a.task]
		stop := model.Stop{Allocation: a.id, Reason: s.checkBindings(version, task, a.slot, node)}
		if stop.Reason != "" && s.stop(j, stop) {
			s.emitStopping(nil, stop)
			s.evaluate(j, api.CauseVolumeMove, "", nil)
		}
	}
}

// VolumeBindings yields a job's bindings for the given volume, ordered by slot and task. owner is the value of
// Job.VolumeOwner.
func (s *Snapshot) VolumeBindings(owner, volume string) iter.Seq[api.VolumeBinding] {
	return func(yield func(api.VolumeBinding) bool) {
		s.volumes.bySlot.Ascend(api.VolumeBinding{Volume: volume, Job: owner}, func(b api.VolumeBinding) bool {
			return b.Volume == volume && b.Job == owner && yield(b)
		})
	}
}

// VolumeBindingsOn returns the bindings of all jobs for the named volume on the given node.
func (s *Snapshot) VolumeBindingsOn(node, volume string) []api.VolumeBinding {
	return s.volumes.on(node, volume)
}

// AllVolumeBindings returns all bindings, ordered by job, volume and slot.
func (s *Snapshot) AllVolumeBindings() []api.VolumeBinding { return s.volumes.bySlot.Items() }

func (t *volumeTables) persistBindings(k *snapshotWriter) {
	t.bySlot.Scan(func(b api.VolumeBinding) bool {
		k.json(b)
		return k.row()
	})
}

func (s *state) restoreBinding(r *reader) {
	var b api.VolumeBinding
	if r.json(&b); r.Err == nil {
		s.volumes.put(b)
	}
}

// ReleaseVolume deletes all bindings for the named volume on the given node. If their data is out of reach, it
// counts as replaced from then on.
type ReleaseVolume struct {
	Node, Volume string
	Deleted      bool `json:",omitempty"` // the node has deleted the volume, so it can't turn up again
}

func (c *ReleaseVolume) apply(s *state, _ string) Result {
	if n, ok := s.nodes.get(c.Node); ok {
		if slices.Contains(n.node.MovingVolumes, c.Volume) {
			return refused(s.index, volumeMoving(n.node, c.Volume))
		}
		// Refuse to release a volume while an instance is writing to it. Without the binding, the scheduler could move
		// that instance to a node whose volume holds different data.
		if hold := s.volumeUsers(n.handle)[c.Volume]; hold.Writers > 0 {
			return refused(s.index, api.Errorf(api.CodeConflict,
				"volume %s on node %s is in use by %s: stop the job first", c.Volume, n.node.Name, hold))
		}
	}
	s.releaseBackups(c.Node, c.Volume)
	var jobs []string
	for _, b := range s.volumes.on(c.Node, c.Volume) {
		n, _ := s.nodes.get(c.Node)
		if !c.Deleted && (!s.controls(c.Node) || n.node.Volume(c.Volume) == nil) {
			s.markReplaced(c.Node, b.Copy)
		}
		s.volumes.remove(b)
		jobs = append(jobs, b.Job)
	}
	// Create new evaluations so that any resulting placements are attributed to the volume release. Blocked evaluations
	// would be retried anyway, but they would still report their original cause.
	for _, name := range slices.Compact(jobs) {
		if j := s.jobs.get(name); j != nil && !s.fullyStopped(j) && s.counters(j.handle).open != 0 {
			s.evaluate(j, api.CauseRelease, "", nil)
		}
	}
	s.touch(WatchKey{Table: TableVolumes})
	s.resourcesFreed()
	return s.done()
}
