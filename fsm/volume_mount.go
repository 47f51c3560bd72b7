package fsm

import (
	"iter"
	"slices"

	"cube/api"
)

// mount is how a version of a job uses one copy of a volume.
type mount struct {
	paths      []string // where instances see the copy; empty if none does
	requested  bool     // a task has a block for it, though its count may leave the copy out
	backedUp   bool
	replicated bool
}

// mountOf returns how j would use the copy that has the given bindings.
func (t *tables) mountOf(j *api.Job, bound []api.VolumeBinding) (m mount) {
	for _, task := range j.Tasks {
		i := slices.IndexFunc(task.Volumes, func(r api.VolumeRequest) bool { return r.Source == bound[0].Volume })
		if i < 0 {
			continue
		}
		r, serves := &task.Volumes[i], false
		for _, b := range bound {
			if own, ok := t.volumes.of(j, task.Name, b.Slot, b.Volume); ok && own.NodeID != b.NodeID && !b.Shared {
				continue
			}
			m.requested = true
			// A count of zero is a stop, which changes nothing about the data.
			serves = serves || int(b.Slot) < task.Count || task.Count == 0 && !b.Use.Unused || b.Shared
		}
		if serves {
			m.paths = append(m.paths, r.Destination)
		}
		m.backedUp = m.backedUp || r.Backup != nil
		m.replicated = m.replicated || r.Replicated
	}
	return m
}

// loss compares the mount with the use that the bindings remember. It returns "" if nothing is lost.
func (m mount) loss(bound []api.VolumeBinding) api.LossKind {
	var used, samePath, backedUp bool
	for _, b := range bound {
		if !b.Use.Unused {
			used = true
			samePath = samePath || b.Use.Path == "" || slices.Contains(m.paths, b.Use.Path)
			backedUp = backedUp || b.Use.BackedUp
		}
	}
	switch {
	case !used:
	case !m.requested:
		return api.LossUnmounted
	case len(m.paths) == 0 && m.replicated:
	case len(m.paths) == 0:
		return api.LossScaledDown
	case !samePath:
		return api.LossRemounted
	case backedUp && !m.backedUp:
		return api.LossBackups
	}
	return ""
}

// noteMounts makes a job's bindings remember how its current version uses them.
func (s *state) noteMounts(j *api.Job) {
	for _, bound := range s.volumes.copiesOf(j.Name) {
		m := s.mountOf(j, bound)
		for _, b := range bound {
			b.Use.Unused, b.Use.BackedUp = len(m.paths) == 0, m.backedUp
			if !b.Use.Unused && !slices.Contains(m.paths, b.Use.Path) {
				b.Use.Path = m.paths[0]
			}
			s.volumes.put(b)
		}
	}
}

// writtenVolumes yields a job's requests for write access. The job may be nil.
func writtenVolumes(j *api.Job) iter.Seq2[*api.Task, *api.VolumeRequest] {
	return func(yield func(*api.Task, *api.VolumeRequest) bool) {
		if j == nil {
			return
		}
		for _, t := range j.Tasks {
			for i := range t.Volumes {
				if !t.Volumes[i].Reads() && !yield(t, &t.Volumes[i]) {
					return
				}
			}
		}
	}
}

// withBackupsOf returns the tasks of j, with the backup blocks that only the other version has for the same volumes.
func withBackupsOf(j, other *api.Job) []*api.Task {
	missing := map[string]*api.VolumeBackupPolicy{}
	for _, r := range writtenVolumes(other) {
		if r.Backup != nil {
			missing[r.Source] = r.Backup
		}
	}
	for _, r := range writtenVolumes(j) {
		if r.Backup != nil {
			delete(missing, r.Source)
		}
	}
	tasks := slices.Clone(j.Tasks)
	for i, t := range j.Tasks {
		for k, r := range t.Volumes {
			if policy := missing[r.Source]; policy != nil && !r.Reads() {
				tasks[i] = new(*tasks[i])
				tasks[i].Volumes = slices.Clone(tasks[i].Volumes)
				tasks[i].Volumes[k].Backup = policy
			}
		}
	}
	return tasks
}
