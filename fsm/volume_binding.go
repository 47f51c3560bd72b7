package fsm

import (
	"cmp"
	"iter"
	"slices"

	"cube/api"
	"cube/api/reason"
	"cube/fsm/volume"
	"cube/internal/model"
)

// slotBinding is the stored part of an api.VolumeBinding. The volume knows where it is.
type slotBinding struct {
	Job, Task string
	Slot      uint32
	Volume    VolumeRef
	Borrowed  bool          `json:",omitempty"`
	Use       api.VolumeUse `json:",omitzero"`
}

func bindingOf(b api.VolumeBinding) slotBinding {
	return slotBinding{b.Job, b.Task, b.Slot, VolumeRef{b.Volume, b.Label.Kind, b.VolumeID}, b.Borrowed, b.Use}
}

func (b *slotBinding) compare(o *slotBinding) int {
	return cmp.Or(cmp.Compare(b.Job, o.Job), cmp.Compare(b.Volume.Name, o.Volume.Name), cmp.Compare(b.Slot, o.Slot),
		cmp.Compare(b.Task, o.Task), b.Volume.compare(o.Volume))
}

func (t *volumeTables) put(b slotBinding) {
	t.bySlot.Set(b)
	t.byVolume.Set(b)
}

func (t *volumeTables) remove(b slotBinding) {
	t.bySlot.Delete(b)
	t.byVolume.Delete(b)
}

func (t *volumeTables) locate(b slotBinding) api.VolumeBinding {
	v := t.get(b.Volume)
	located, _ := v.Locate(api.VolumeBinding{Job: b.Job, Task: b.Task, Slot: b.Slot, Borrowed: b.Borrowed, Use: b.Use})
	return located
}

// scanBindings returns the bindings from first on, for as long as they match.
func (t *volumeTables) scanBindings(first slotBinding, match func(slotBinding) bool) (all []api.VolumeBinding) {
	for _, b := range t.bySlot.While(first, match) {
		all = append(all, t.locate(b))
	}
	return all
}

// bindingsOfJob returns a job's bindings for the volumes of a name. The name "" stands for all.
func (t *volumeTables) bindingsOfJob(job, name string) []api.VolumeBinding {
	return t.scanBindings(slotBinding{Job: job, Volume: VolumeRef{Name: name}}, func(b slotBinding) bool {
		return b.Job == job && (name == "" || b.Volume.Name == name)
	})
}

func (t *volumeTables) bindingsOfSlotNumber(job string, slot uint32, name string) []api.VolumeBinding {
	return t.scanBindings(slotBinding{Job: job, Slot: slot, Volume: VolumeRef{Name: name}}, func(b slotBinding) bool {
		return b.Job == job && b.Slot == slot && b.Volume.Name == name
	})
}

// bindingOfSlot returns the binding for the given slot and volume.
func (t *volumeTables) bindingOfSlot(job *api.Job, task string, slot uint32, name string) (api.VolumeBinding, bool) {
	return job.BindingOf(task, t.bindingsOfSlotNumber(job.VolumeOwner(), slot, name))
}

func (t *volumeTables) bindingsOfVolume(v *api.Volume) []slotBinding {
	return t.byVolume.While(slotBinding{Volume: refOf(v)}, func(b slotBinding) bool { return b.Volume == refOf(v) })
}

// bindingsOnNode returns the bindings of the volume whose home is a node's directory.
func (t *volumeTables) bindingsOnNode(node, name string) (all []api.VolumeBinding) {
	v := t.homeAt(node, name)
	for _, b := range t.bindingsOfVolume(&v) {
		all = append(all, t.locate(b))
	}
	return all
}

// unbound reports whether no slot is bound to a node's directory.
func (t *volumeTables) unbound(node, name string) bool {
	v := t.homeAt(node, name)
	return v.ID == "" || v.Kind == api.VolumePerNode
}

// copiesOf returns a job's bindings, grouped by volume and task.
func (t *volumeTables) copiesOf(job string) (copies [][]api.VolumeBinding) {
	position := map[[2]string]int{}
	for _, b := range t.bindingsOfJob(job, "") {
		k := [2]string{b.VolumeID, b.Task}
		if _, ok := position[k]; !ok {
			position[k] = len(copies)
			copies = append(copies, nil)
		}
		copies[position[k]] = append(copies[position[k]], b)
	}
	return copies
}

// bindingsOfSlot returns the volumes that keep a slot on a node. Another slot may have decided where a shared one is.
func (t *tables) bindingsOfSlot(job *api.Job, task string, slot uint32) (homes []api.VolumeBinding) {
	for _, r := range job.BoundClaims(job.Task(task).ForSlot(slot)) {
		b, ok := t.volumes.bindingOfSlot(job, task, slot, r.Source)
		if !ok && r.Own() {
			v := t.OwnVolume(r.Source)
			b, ok = v.Locate(b)
		}
		if ok {
			homes = append(homes, b)
		}
	}
	return homes
}

// checkBindings returns the reason the slot cannot run on the given node, or "" if all of its data is there.
func (t *tables) checkBindings(job *api.Job, task string, slot uint32, node string) api.Reason {
	for _, b := range t.bindingsOfSlot(job, task, slot) {
		if n, _ := t.nodes.get(node); !b.Allows(n.node) {
			return b.Lacks(n.node)
		}
	}
	return t.checkHostBindings(job, task, slot, node)
}

// checkOwnVolumes returns a rejection reason if the placement would get a volume that is lost, or not the job's.
func (t *tables) checkOwnVolumes(job *api.Job, p *model.Placement) api.Reason {
	for _, r := range job.BoundClaims(job.Task(p.Task).ForSlot(p.Slot)) {
		if r.Kind != api.VolumeOwn {
			continue
		}
		v := t.OwnVolume(r.Source)
		if why := v.Refuses(job); why != "" {
			return why
		}
		if v.CopyOnNode(p.Node, api.CopyMissing) != nil {
			return reason.VolumeMissing.New(v.Name)
		}
	}
	return ""
}

// bind binds the placement's slot to its writable volumes. This must happen at placement time, because an instance
// could write data and its node could go down before reporting that the instance has started.
func (s *state) bind(job *api.Job, p *model.Placement) {
	task := job.Task(p.Task).ForSlot(p.Slot)
	for _, r := range job.BoundClaims(task) {
		old, bound := s.volumes.bindingOfSlot(job, p.Task, p.Slot, r.Source)
		v := s.placeVolume(job, &r, p)
		if v.Kind == api.VolumePerNode {
			continue
		}
		s.doubtStandby(v, job.Task(p.Task))
		b, _ := v.Locate(api.VolumeBinding{Job: job.VolumeOwner(), Task: p.Task, Slot: p.Slot,
			Borrowed: r.Kind == api.VolumeBorrowed && v.Owner != job.VolumeOwner(), Use: task.UseOf(r.Source)})
		// The placement may be for a release step or an older version, so prefer the use in the owner's current
		// version. But an older version may start a volume that the current one doesn't use. It then keeps its own use,
		// because nobody has consented to losing that volume.
		owner := cmp.Or(s.currentJob(b.Job), job)
		use := s.mountOf(owner, []api.VolumeBinding{b}).use()
		switch {
		case bound && use.Unused:
			b.Use = old.Use
		case job.Parent != "" || !use.Unused:
			b.Use = use
		}
		taskRenamed := bound && owner.Task(old.Task) == nil
		if taskRenamed && v.Kind == api.VolumeOwn {
			s.volumes.remove(bindingOf(old))
		}
		if b.Job == v.Owner {
			s.volumes.remove(firstBinding(&v))
		}
		s.volumes.put(bindingOf(b))
	}
}

// placeVolume returns the volume that a placement uses, and gives it a home if it has none.
func (s *state) placeVolume(job *api.Job, r *api.VolumeRequest, p *model.Placement) api.Volume {
	n, _ := s.nodes.get(p.Node)
	placed := volume.Placed{Node: eventNode(n.node)}
	if v := s.VolumeAt(p.Node, r.Source); v.ID != "" {
		return s.stepVolume(v, placed)
	}
	label := r.Label(job)
	if label.Kind != api.VolumeOwn {
		label.Kind = api.VolumeOffered
		label.Slot = p.Slot
	}
	s.stepVolume(s.volumeWithoutHome(p.Node, r.Source, label), placed)
	s.noteCopies(p.Node) // The directory may exist.
	return s.VolumeAt(p.Node, r.Source)
}

// firstBinding keeps a volume for its owner until a task is placed on it. It has no task, so any task inherits it.
func firstBinding(v *api.Volume) slotBinding {
	return slotBinding{Job: v.Owner, Slot: v.Slot, Volume: refOf(v), Use: api.VolumeUse{Unused: true}}
}

// followHome makes sure that a volume has bindings exactly if it has a home.
func (s *state) followHome(v *api.Volume) {
	bound := s.volumes.bindingsOfVolume(v)
	switch {
	case v.Home() == nil:
		for _, b := range bound {
			s.volumes.remove(b)
		}
	case len(bound) == 0 && v.Kind != api.VolumePerNode:
		b := firstBinding(v)
		if owner := s.currentJob(v.Owner); owner != nil {
			b.Use = s.mountOf(owner, []api.VolumeBinding{s.volumes.locate(b)}).use()
		}
		s.volumes.put(b)
	}
}

// stopWithoutData stops any instances on the given node whose volume data is not on that node. The node may be gone.
func (s *state) stopWithoutData(node string) {
	n, ok := s.nodes.get(node)
	if !ok {
		return
	}
	for _, a := range s.liveAllocations(n.handle) {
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
// Job.VolumeOwner. The volume "" stands for all.
func (s *Snapshot) VolumeBindings(owner, volume string) iter.Seq[api.VolumeBinding] {
	return slices.Values(s.volumes.bindingsOfJob(owner, volume))
}

// VolumeBindingsOn returns the bindings of all jobs for the named volume on the given node.
func (t *tables) VolumeBindingsOn(node, volume string) []api.VolumeBinding {
	return t.volumes.bindingsOnNode(node, volume)
}

// AllVolumeBindings returns all bindings, ordered by job, volume and slot.
func (t *tables) AllVolumeBindings() []api.VolumeBinding {
	return t.volumes.scanBindings(slotBinding{}, func(slotBinding) bool { return true })
}

func (s *state) restoreBinding(r *reader) {
	var b slotBinding
	r.json(&b)
	s.volumes.put(b)
}
