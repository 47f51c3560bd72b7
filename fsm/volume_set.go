package fsm

import (
	"slices"

	"cube/api"
	"cube/internal/model"
)

// VolumeSet has the volumes that must be on one node: those of an instance, those of a job that runs together, and
// those of everybody who shares one of them.
type VolumeSet struct {
	Volumes   []api.Volume
	Instances []model.TaskOfJob // that must run there; a task appears once for each of its instances
}

func (set *VolumeSet) has(v api.Volume) bool {
	return slices.ContainsFunc(set.Volumes, func(o api.Volume) bool { return refOf(&o) == refOf(&v) })
}

func (set *VolumeSet) add(other VolumeSet) {
	for _, v := range other.Volumes {
		if !set.has(v) {
			set.Volumes = append(set.Volumes, v)
		}
	}
	set.Instances = append(set.Instances, other.Instances...)
}

// VolumeSetOf returns the set of a volume, which comes first in it. v needs no home, and no row yet. It looks at all
// jobs, so it is only meant for a user's command.
func (t *tables) VolumeSetOf(v api.Volume) VolumeSet {
	set, parts := VolumeSet{Volumes: []api.Volume{v}}, t.setsOfPurgedJobs()
	for _, row := range t.jobs.all() {
		if j := row.current(); j != nil && j.Parent == "" && !j.Type.EveryNode() {
			parts = append(parts, t.setsOfJob(j, v)...)
		}
	}
	for {
		i := slices.IndexFunc(parts, func(part VolumeSet) bool { return slices.ContainsFunc(part.Volumes, set.has) })
		if i < 0 {
			return set
		}
		set.add(parts[i])
		parts = slices.Delete(parts, i, i+1)
	}
}

// setsOfJob returns what each of a job's instances needs, or what the whole job needs if it runs together. The first
// instance counts even if the task is scaled to 0. See volumesOfSlot for homeless.
func (t *tables) setsOfJob(j *api.Job, homeless api.Volume) (sets []VolumeSet) {
	if !slices.ContainsFunc(j.Tasks, func(task *api.Task) bool { return len(task.Volumes) > 0 }) {
		return nil
	}
	slots := []uint32{0, homeless.Slot}
	for _, b := range t.volumes.bindingsOfJob(j.Name, "") {
		slots = append(slots, b.Slot)
	}
	slices.Sort(slots)
	slots = slices.Compact(slots)
	for _, task := range j.Tasks {
		for _, slot := range slots {
			if slot > 0 && int(slot) >= j.CountOf(task) {
				break
			}
			set := VolumeSet{Volumes: t.volumesOfSlot(j, task, slot, homeless)}
			if int(slot) < j.CountOf(task) {
				set.Instances = []model.TaskOfJob{{Job: j, Task: task.ForSlot(slot)}}
			}
			sets = append(sets, set)
		}
	}
	if !j.Together {
		return sets
	}
	var whole VolumeSet
	for _, set := range sets {
		whole.add(VolumeSet{Volumes: set.Volumes})
	}
	for _, task := range j.Tasks {
		whole.add(VolumeSet{Instances: slices.Repeat([]model.TaskOfJob{{Job: j, Task: task}}, j.CountOf(task))})
	}
	return []VolumeSet{whole}
}

// volumesOfSlot returns the volumes that an instance mounts. A volume without a home has no bindings, so it is only
// among them if it is the given one.
func (t *tables) volumesOfSlot(j *api.Job, task *api.Task, slot uint32, homeless api.Volume) (all []api.Volume) {
	for _, r := range api.VolumeClaims(task.ForSlot(slot).Volumes) {
		b, bound := t.volumes.bindingOfSlot(j, task.Name, slot, r.Source)
		v := t.OwnVolume(r.Source)
		madeForSlot := homeless.Owner == j.Name && homeless.Slot == slot
		switch {
		case bound:
			all = append(all, t.volumes.get(bindingOf(b).Volume))
		case r.Source == homeless.Name && homeless.Home() == nil && (r.Kind != api.VolumeOffered || madeForSlot):
			all = append(all, homeless)
		case r.Kind != api.VolumeOffered && v.Home() != nil:
			all = append(all, v)
		}
	}
	return all
}

// setsOfPurgedJobs keeps together what a slot number of a purged job has on one node, because it may have run together.
func (t *tables) setsOfPurgedJobs() (sets []VolumeSet) {
	type slotOfJob struct {
		job, node string
		slot      uint32
	}
	position := map[slotOfJob]int{}
	for _, b := range t.AllVolumeBindings() {
		if t.currentJob(b.Job) != nil || b.Use.Unused {
			continue
		}
		key := slotOfJob{b.Job, b.NodeID, b.Slot}
		if _, ok := position[key]; !ok {
			position[key] = len(sets)
			sets = append(sets, VolumeSet{})
		}
		sets[position[key]].add(VolumeSet{Volumes: []api.Volume{t.volumes.get(bindingOf(b).Volume)}})
	}
	return sets
}

// Relocation is what it takes for a volume to get its home on another node.
type Relocation struct {
	VolumeSet
	To    string
	Along []*MoveVolume // the other volumes, which go there with their current data
	Lost  []api.Volume  // those whose data is missing or out of reach, and isn't being restored
	Set   string        // the api.VolumeMove.Set of those that are already on their way
}

// relocation plans that v gets its home on a node. It leaves the rest of its set alone if v stays where it is, unless
// that has gone on without v. off is a node that counts as down, or "".
func (t *tables) relocation(v api.Volume, to, off string) (r Relocation, _ error) {
	r.To = to
	stays := v.Home() != nil && v.Home().NodeID == to
	if v.Owner == "" || (stays && v.Home().State != api.CopyMissing) {
		return r, nil
	}
	r.VolumeSet = t.VolumeSetOf(v)
	isElsewhere := func(o api.Volume) bool { return o.Home().NodeID != to }
	if stays && !slices.ContainsFunc(r.Volumes, isElsewhere) {
		return Relocation{To: to}, nil
	}
	for _, o := range r.Volumes[1:] {
		home := o.Home()
		n, known := t.nodes.get(home.NodeID)
		reachable := known && n.node.Status != api.NodeDown && home.NodeID != off
		m := t.volumes.moveFrom(home.NodeID, o.Name)
		switch {
		case m != nil && m.To == to:
			r.Set = m.Set
		case m != nil:
			return r, mustStayWith(v, o, t.moveInTheWay(m))
		case !reachable || home.State == api.CopyMissing:
			r.Lost = append(r.Lost, o)
		case home.NodeID != to:
			along := &MoveVolume{Volume: o.Name, From: home.NodeID, To: to}
			if err := t.checkAlong(along, home); err != nil {
				return r, mustStayWith(v, o, err)
			}
			r.Along = append(r.Along, along)
		}
	}
	return r, nil
}

func mustStayWith(v, other api.Volume, why error) error {
	return api.Errorf(api.CodeConflict, "volume %s must be on one node with volume %s, which can't go along: %w", v.Name, other.Name, why)
}

// checkAlong returns an error if a volume can't be taken along. It also refuses what the destination would, because
// that node is only asked about the volume that the user has named.
func (t *tables) checkAlong(c *MoveVolume, home *api.Copy) error {
	to, _ := t.nodes.get(c.To)
	other := to.node.Volume(c.Volume)
	switch {
	case home.State == api.CopyPending:
		return api.Errorf(api.CodeConflict, "node %[1]s has yet to create it. Try again, or give it up with 'cube volume release -node %[1]s %[2]s'", home.NodeName, c.Volume)
	case other != nil && other.IsConfigured():
		return api.Errorf(api.CodeConflict, "node %s has a directory %s in its configuration: choose another node", to.node.Name, c.Volume)
	case other != nil && !other.Empty && !slices.Contains(to.node.MovingVolumes, c.Volume):
		return api.Errorf(api.CodeConflict, "node %[1]s has another copy of it. To put that into the trash, from where you can recover it, run 'cube volume delete -node %[1]s %[2]s'", to.node.Name, c.Volume)
	}
	return t.checkMove(c)
}

// moveFrom returns the undecided move that would replace a node's volume, or nil.
func (t *volumeTables) moveFrom(node, name string) *api.VolumeMove {
	for _, m := range t.moves {
		if m.From == node && m.Volume.Name == name && m.Cancelable() {
			return m
		}
	}
	return nil
}

// othersOfSet returns the undecided moves that succeed or fail together with m.
func (t *volumeTables) othersOfSet(m *api.VolumeMove) []*api.VolumeMove {
	return slices.DeleteFunc(slices.Clone(t.moves), func(o *api.VolumeMove) bool {
		return o.Set != m.Set || o.ID == m.ID || !o.Cancelable()
	})
}

// beginMoves starts the move of v, and those of the volumes that go along. They wait while a backup is checked.
func (s *state) beginMoves(v api.Volume, m *api.VolumeMove, r Relocation) {
	m.Set = r.Set
	s.beginMove(v, m)
	for _, c := range r.Along {
		along := s.newMove(c)
		along.Set, along.Stage = m.Set, m.Stage
		s.beginMove(s.VolumeAt(c.From, c.Volume), along)
	}
}
