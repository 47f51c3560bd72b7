package fsm

import (
	"iter"
	"slices"

	"cube/api"
)

// mount is how a version of a job uses one copy of a volume.
type mount struct {
	paths     []string // where instances see the copy; empty if none does
	subpaths  []string // what they see at each of the paths
	requested bool     // a task has a block for it, though its count may leave the copy out
	backedUp  bool
	spare     bool // the count may leave the copy out: others have its data, or it is a directory of the node
}

// mountOf returns how j would use the copy that one task has the given bindings to. If that task is gone, it may
// have been renamed, so any other counts.
func (t *tables) mountOf(j *api.Job, bound []api.VolumeBinding) (m mount) {
	for _, task := range j.Tasks {
		for i := range task.Volumes {
			r := &task.Volumes[i]
			if r.Source != bound[0].Volume {
				continue
			}
			m.backedUp = m.backedUp || r.Backup != nil
			if task.Name != bound[0].Task && j.Task(bound[0].Task) != nil {
				continue
			}
			own := slices.DeleteFunc(slices.Clone(bound), func(b api.VolumeBinding) bool {
				o, ok := t.volumes.of(j, task.Name, b.Slot, b.Volume)
				return ok && o.NodeID != b.NodeID
			})
			m.requested = m.requested || len(own) > 0
			if hasInstance(task, own) {
				m.paths = append(m.paths, r.Destination)
				m.subpaths = append(m.subpaths, r.MountedPath())
			}
			m.spare = m.spare || r.Replicated || (r.Access == api.AccessMultiWriter && t.onHost(bound[0]))
		}
	}
	return m
}

// hasInstance reports whether a task's count reaches one of the slots. Zero is a stop, which leaves the data as it is.
func hasInstance(t *api.Task, bound []api.VolumeBinding) bool {
	return slices.ContainsFunc(bound, func(b api.VolumeBinding) bool {
		return int(b.Slot) < t.Count || (t.Count == 0 && !b.Use.Unused)
	})
}

// loss compares the mount with the use that the bindings remember. It returns "" if nothing is lost.
func (m mount) loss(bound []api.VolumeBinding) api.LossKind {
	var used, samePath, samePart, backedUp bool
	for _, b := range bound {
		if !b.Use.Unused {
			used = true
			samePath = samePath || b.Use.Path == "" || slices.Contains(m.paths, b.Use.Path)
			samePart = samePart || (m.subpaths != nil && m.subpaths[m.indexOf(b.Use)] == b.Use.Subpath)
			backedUp = backedUp || b.Use.BackedUp
		}
	}
	switch {
	case !used:
	case !m.requested:
		return api.LossUnmounted
	case len(m.paths) == 0 && m.spare:
	case len(m.paths) == 0:
		return api.LossScaledDown
	case !samePath:
		return api.LossRemounted
	case !samePart:
		return api.LossSubpath
	case backedUp && !m.backedUp:
		return api.LossBackups
	}
	return ""
}

// use returns what a binding must remember from now on.
func (m mount) use(u api.VolumeUse) api.VolumeUse {
	u.Unused, u.BackedUp = len(m.paths) == 0, m.backedUp
	if i := m.indexOf(u); !u.Unused {
		u.Path, u.Subpath = m.paths[i], m.subpaths[i]
	}
	return u
}

// indexOf returns the position of the path that continues a use.
func (m mount) indexOf(u api.VolumeUse) int { return max(0, slices.Index(m.paths, u.Path)) }

// onHost reports whether a binding's volume comes from its node's configuration, as far as the state knows.
func (t *tables) onHost(b api.VolumeBinding) bool {
	if n, ok := t.nodes.get(b.NodeID); ok && n.node.Volume(b.Volume) != nil {
		return n.node.Volume(b.Volume).Made == nil
	}
	return b.Volume == api.PlainVolumeName(b.Volume)
}

// changesTasks reports whether a job may use its volumes in a new way. Stopping and purging leave them as they are.
func changesTasks(old, next *api.Job) bool {
	return next != nil && !next.Stopped && next.Parent == "" &&
		(old == nil || old.Stopped || !slices.Equal(old.Tasks, next.Tasks))
}

// noteMounts makes a job's bindings remember how its current version uses them.
func (s *state) noteMounts(j *api.Job) {
	s.noteHostPaths(j)
	for _, bound := range s.volumes.copiesOf(j.Name) {
		m := s.mountOf(j, bound)
		for _, b := range bound {
			b.Use = m.use(b.Use)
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
// A continuous one also takes the place of one that is not.
func withBackupsOf(j, other *api.Job) []*api.Task {
	missing := map[string]*api.VolumeBackupPolicy{}
	for _, r := range writtenVolumes(other) {
		if r.Backup != nil {
			missing[r.Source] = r.Backup
		}
	}
	for _, r := range writtenVolumes(j) {
		if kept := missing[r.Source]; kept != nil && r.Backup != nil &&
			(kept.Continuous == "" || r.Backup.Continuous != "") {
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
