package fsm

import (
	"slices"

	"cube/api"
	"cube/fsm/volume"
)

// mount is how a version of a job uses one copy of a volume.
type mount struct {
	job                  *api.Job
	seen                 []api.VolumeMount // where instances see the copy; empty if none does
	tasks                []*api.Task       // those with a block for it, though their counts may leave the copy out
	backedUp, continuous bool
}

// mountOf returns how j would use a copy. bound has the bindings of one task to that copy. If j lacks that task, it may
// have been renamed. Any other task then counts, unless it has a binding of its own.
func (t *tables) mountOf(j *api.Job, bound []api.VolumeBinding) (m mount) {
	j = j.ForSlot(bound[0].Label.Slot)
	m.job = j
	m.backedUp = j.BacksUp(bound[0].Volume)
	for _, task := range j.Tasks {
		m.continuous = m.continuous || task.UseOf(bound[0].Volume).Continuous
		if task.Name != bound[0].Task && j.Task(bound[0].Task) != nil {
			continue
		}
		mounts := task.UseOf(bound[0].Volume).Mounts
		own := slices.DeleteFunc(slices.Clone(bound), func(b api.VolumeBinding) bool {
			o, ok := t.volumes.bindingOfSlot(j, task.Name, b.Slot, b.Volume)
			if !ok {
				return false
			}
			hasItsOwn := o.Task == task.Name && o.Task != b.Task && !o.Use.Unused
			return o.NodeID != b.NodeID || hasItsOwn
		})
		if len(mounts) > 0 && len(own) > 0 {
			m.tasks = append(m.tasks, task)
		}
		if hasInstance(task, own) {
			m.seen = append(m.seen, mounts...)
		}
	}
	return m
}

// hasInstance reports whether a task's count includes one of the bound slots. A count of zero only stops the task, so
// it keeps the bindings that it has used.
func hasInstance(t *api.Task, bound []api.VolumeBinding) bool {
	return slices.ContainsFunc(bound, func(b api.VolumeBinding) bool {
		stopped := t.Count == 0 && !b.Use.Unused
		return int(b.Slot) < t.Count || stopped
	})
}

// use returns what a binding must remember from now on.
func (m mount) use() api.VolumeUse {
	return api.VolumeUse{Mounts: m.seen, BackedUp: m.backedUp, Continuous: m.continuous, Unused: len(m.seen) == 0,
		File: m.job.File, Set: m.job.Set, Repository: m.job.Repository, Passwords: m.job.DataPasswords}
}

// changesTasks reports whether a job may use its volumes in a new way. Stopping and purging leave them as they are.
// A restart counts, because it also replaces the instances that a failed deployment has left on an older version.
func changesTasks(old, next *api.Job) bool {
	if next == nil || next.Stopped || next.Parent != "" {
		return false
	}
	if old == nil || old.Stopped {
		return true
	}
	return old.Version != next.Version || !slices.Equal(old.Tasks, next.Tasks)
}

// noteMounts makes a job's bindings remember how its current version uses them.
func (s *state) noteMounts(j *api.Job) {
	for _, b := range s.hostBindingsOfJob(j.Name) {
		b.VolumeUse = mountOfHostPath(j, s.writerOfHostPath(j, b), b.Source).use()
		s.hostBindings.Set(b)
	}
	for _, bound := range s.volumes.copiesOf(j.Name) {
		m := s.mountOf(j, bound)
		for _, b := range bound {
			b.Use = m.use()
			s.volumes.put(bindingOf(b))
		}
	}
	s.wakeSharers(j.Name)
}

// wakeSharers wakes the blocked evaluations when a job with volumes changes or ends. Other jobs may be waiting to share
// one of its volumes.
func (s *state) wakeSharers(job string) {
	if len(s.volumes.bindingsOfJob(job, "")) > 0 {
		s.resourcesFreed()
	}
}

// notePurge records in a job's per-node volumes how the job last used them. Other volumes have bindings for that.
func (s *state) notePurge(j *api.Job) {
	if j == nil || j.Parent != "" {
		return
	}
	for _, v := range s.Volumes() {
		if v.Kind == api.VolumePerNode && v.Owner == j.Name {
			m := s.mountOf(j, []api.VolumeBinding{{Volume: v.Name}})
			s.stepVolume(v, volume.Purged{Use: m.use()})
		}
	}
}

// withBackupsOf returns the tasks of j, with the backup blocks that only the other version has for the same volumes.
// The other version's block also wins if it is continuous, and that of j is not. So does the default over NoBackup.
func withBackupsOf(j, other *api.Job) []*api.Task {
	missing := map[string]*api.VolumeBackupPolicy{}
	for _, r := range other.WrittenVolumes() {
		if r.Backup != nil {
			missing[r.Source] = r.Backup
		}
	}
	for _, r := range j.WrittenVolumes() {
		kept := missing[r.Source]
		if kept == nil || r.Backup == nil {
			continue
		}
		if kept.Continuous == "" || r.Backup.Continuous != "" {
			delete(missing, r.Source)
		}
	}
	tasks := slices.Clone(j.Tasks)
	for i, t := range j.Tasks {
		for k, r := range t.Volumes {
			policy := missing[r.Source]
			getsBlock := policy != nil && !r.Reads()
			refusesAlone := r.NoBackup && (policy != nil || other.BacksUpByDefault(r.Source))
			if getsBlock || refusesAlone {
				tasks[i] = new(*tasks[i])
				tasks[i].Volumes = slices.Clone(tasks[i].Volumes)
				tasks[i].Volumes[k].NoBackup = false
			}
			if getsBlock {
				tasks[i].Volumes[k].Backup = policy
			}
		}
	}
	return tasks
}
