package fsm

import (
	"cmp"
	"iter"
	"slices"

	"github.com/tidwall/btree"

	"cube/api"
)

// volumeTables contains the bindings of slots to volumes, and the moves of volumes. Rows contain names instead of
// handles, because they outlive their jobs and nodes.
type volumeTables struct {
	bySlot *btree.BTreeG[api.VolumeBinding]
	byNode *btree.BTreeG[api.VolumeBinding]
	moves  []*api.VolumeMove // oldest first; never changed in place
}

func newVolumeTables() volumeTables {
	slots := func(a, b *api.VolumeBinding) int {
		return cmp.Or(cmp.Compare(a.Volume, b.Volume), cmp.Compare(a.Job, b.Job), cmp.Compare(a.Slot, b.Slot),
			cmp.Compare(a.Task, b.Task))
	}
	return volumeTables{
		bySlot: newTree(func(a, b api.VolumeBinding) bool { return slots(&a, &b) < 0 }),
		byNode: newTree(func(a, b api.VolumeBinding) bool {
			return cmp.Or(cmp.Compare(a.NodeID, b.NodeID), slots(&a, &b)) < 0
		}),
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
	return volumeTables{bySlot: t.bySlot.Copy(), byNode: t.byNode.Copy(), moves: t.moves}
}

// of returns the binding of a slot for one volume.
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

// on returns the bindings to a volume of a node.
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

// checkBindings returns why a slot must not run on a node, or "" if the node has all data that the slot has written.
func (t *tables) checkBindings(job *api.Job, task string, slot uint32, node string) api.Reason {
	for _, volume := range job.BoundVolumes(job.Task(task)) {
		n, _ := t.nodes.get(node)
		if b, ok := t.volumes.of(job, task, slot, volume); ok && !b.Allows(n.node) {
			return b.Lacks(n.node)
		}
	}
	return ""
}

// bind binds the slot of a placement to the volumes that it writes to. It does not wait until the instance has started,
// because the node could fail before it reports this.
func (s *state) bind(job *api.Job, p *api.Placement) {
	for _, volume := range job.BoundVolumes(job.Task(p.Task)) {
		n, _ := s.nodes.get(p.Node)
		v := n.node.Volume(volume)
		s.volumes.put(api.VolumeBinding{Job: job.VolumeOwner(), Task: p.Task, Slot: p.Slot, Volume: volume,
			NodeID: p.Node, NodeName: n.node.Name, Shared: v.Shared, Created: v.Created()})
	}
}

// refreshBindings updates the bindings to a node that has registered. It may have been renamed, may have marked a
// volume as shared, or may have replaced a volume since the snapshot that the state was restored from.
func (s *state) refreshBindings(n *api.Node) {
	replaced := false
	for _, v := range n.Volumes {
		for _, b := range s.volumes.on(n.ID, v.Name) {
			if !v.Created().Equal(b.Created) {
				replaced = true
			} else if b.NodeName != n.Name || b.Shared != v.Shared {
				b.NodeName = n.Name
				b.Shared = v.Shared
				s.volumes.put(b)
				s.resourcesFreed()
			}
		}
	}
	if replaced {
		s.stopWithoutData(n.ID)
	}
}

// keepBindings replaces the bindings of a restored snapshot with more recent ones, because a restore does not move any
// data back.
func (s *state) keepBindings(recent []api.VolumeBinding) {
	for _, b := range recent {
		s.volumes.put(b)
	}
	for _, n := range s.nodes.rows.Items() {
		if len(recent) > 0 && len(n.node.Volumes) > 0 {
			s.stopWithoutData(n.id)
		}
	}
}

// stopWithoutData stops the instances on a node that does not have their data.
func (s *state) stopWithoutData(node string) {
	for _, a := range s.liveAllocations(s.handles[node]) {
		j := s.jobs.get(s.names[a.job])
		stop := api.Stop{Allocation: a.id,
			Reason: s.checkBindings(j.version(uint64(a.version)).job, s.names[a.task], a.slot, node)}
		if stop.Reason != "" && s.stop(j, stop) {
			s.emitStopping(nil, stop)
		}
	}
}

// ReleaseVolume deletes the bindings to a volume of a node.
type ReleaseVolume struct{ Node, Volume string }

func (*ReleaseVolume) kind() Kind { return kindReleaseVolume }

func (s *state) releaseVolume(c *ReleaseVolume) Result {
	if n, ok := s.nodes.get(c.Node); ok {
		if slices.Contains(n.node.MovingVolumes, c.Volume) {
			return refused(s.index, volumeMoving(n.node, c.Volume))
		}
		// A running writer without a binding could move to other data at any time.
		if hold := s.volumeUsers(n.handle)[c.Volume]; hold.Writers > 0 {
			return refused(s.index, api.Errorf(api.CodeConflict,
				"volume %s on node %s is in use by %s: stop the job first", c.Volume, n.node.Name, hold))
		}
	}
	for _, b := range s.volumes.on(c.Node, c.Volume) {
		s.volumes.remove(b)
	}
	s.touch(WatchKey{Table: TableVolumes})
	s.resourcesFreed()
	return s.done()
}

// VolumeBindings yields the bindings of a job for one volume, ordered by slot and task. owner is Job.VolumeOwner.
func (s *Snapshot) VolumeBindings(owner, volume string) iter.Seq[api.VolumeBinding] {
	return func(yield func(api.VolumeBinding) bool) {
		s.volumes.bySlot.Ascend(api.VolumeBinding{Volume: volume, Job: owner}, func(b api.VolumeBinding) bool {
			return b.Volume == volume && b.Job == owner && yield(b)
		})
	}
}

// AllVolumeBindings returns all bindings, ordered by volume, job and slot.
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
