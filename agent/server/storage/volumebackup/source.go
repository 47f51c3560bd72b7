package volumebackup

import (
	"slices"
	"time"

	"cube/agent/server/core/view"
	"cube/api"
	"cube/fsm"
	"cube/fsm/backupstate"
	"cube/internal/model"
)

// source is a volume that a task wants to have backed up.
type source struct {
	fsm.VolumeHome
	job     *api.Job
	task    *api.Task
	slot    uint32
	label   api.VolumeLabel
	policy  api.VolumeBackupPolicy
	row     model.AllocationRow // the slot's running instance; zero if it has none
	host    bool                // the volume comes from the node's configuration, or fsm.VolumeWriter.Host is set
	active  bool                // the job may still change the data
	unasked bool                // it has no backup block; see fsm.Snapshot.BacksUpByDefault
	lent    bool                // the job has stopped, but another one may change the data; implies active
	// together has the volumes that are copied in one pause, including this one, in the order of their names. It is nil
	// if there are no others. Only findSources sets it.
	together []*source
	ownEvery time.Duration // policy.Every as its job has it; see shareSchedule
	// follows means that the volume is backed up when it has changed. Its companions then are too, and are watched.
	follows, watched bool
}

func (v *source) instance() string { return api.InstanceName(v.job.Name, v.task.Name, v.slot) }

// rank decides which of the slots that write to one volume backs it up.
func (v *source) rank() (n int) {
	for _, good := range []bool{v.active, v.row.ID != 0, v.row.Health == api.HealthHealthy} {
		if good {
			n++
		}
	}
	return n
}

// sources is a set of volumes that get backups.
type sources map[fsm.VolumeKey]*source

func findSources(s *fsm.Snapshot) sources {
	found := sources{}
	for j := range s.Jobs() {
		found.addJob(s, j)
	}
	for _, v := range s.BackedUpVolumes() {
		found.addOrphan(s, v)
	}
	found.join(s)
	return found
}

// asksForBackups reports whether any job has a volume that should get backups, even if that doesn't exist yet.
func asksForBackups(s *fsm.Snapshot) bool {
	for j := range s.Jobs() {
		for _, r := range j.WrittenVolumes() {
			if j.Parent == "" && (r.Backup != nil || s.BacksUpByDefault(j, r.Source)) {
				return true
			}
		}
	}
	return false
}

// addOrphan adds a volume whose job or task is gone, until it has had its last backup. The job and the task of such a
// source only have their names.
func (found sources) addOrphan(s *fsm.Snapshot, v fsm.BackedUpVolume) {
	w := v.Writer
	var every time.Duration
	for _, store := range v.Stores {
		every = max(every, store.Every)
	}
	scheduled := w.Job != "" && every != 0
	if found[v.VolumeKey] != nil || !scheduled {
		return
	}
	if usesWithoutBackup(s, s.Job(w.Job).ForSlot(w.Slot), v.Volume) {
		return
	}
	orphan := &source{VolumeHome: v.VolumeHome, job: &api.Job{Name: w.Job}, task: &api.Task{Name: w.Task},
		slot: w.Slot, policy: atRest(every, w.Keep), host: w.Host, label: s.VolumeAt(v.NodeID, v.Volume).VolumeLabel}
	orphan.noteBorrowers(s)
	wasWatched := func(store backupstate.Store) bool { return store.Watch.Pace > 0 }
	orphan.follows = orphan.lent && slices.ContainsFunc(v.Stores, wasWatched)
	found[v.VolumeKey] = orphan
}

// noteBorrowers keeps up the schedule of a stopped job for as long as another job writes to its volume.
func (v *source) noteBorrowers(s *fsm.Snapshot) {
	v.lent = !v.active && slices.ContainsFunc(s.VolumeBindingsOn(v.NodeID, v.Volume), func(b api.VolumeBinding) bool {
		j := s.Job(b.Job)
		jobRuns := j != nil && !j.Stopped
		return b.Borrowed && !b.Use.Unused && jobRuns
	})
	v.active = v.active || v.lent
}

// usesWithoutBackup reports whether a job still has a volume, but wants no backups of it.
func usesWithoutBackup(s *fsm.Snapshot, j *api.Job, volume string) bool {
	return j != nil && j.Uses(volume) && !j.BacksUp(volume) && !s.BacksUpByDefault(j, volume)
}

// atRest is the policy for a program that has stopped. It can't run a command, but its files are consistent. The pause
// keeps them so if it starts again.
func atRest(every time.Duration, keep int) api.VolumeBackupPolicy {
	return api.VolumeBackupPolicy{Every: every, Keep: keep, MaxPause: api.DefaultMaxPause}
}

func (v *source) writer() fsm.VolumeWriter {
	return fsm.VolumeWriter{Job: v.job.Name, Task: v.task.Name, Slot: v.slot, Host: v.onHost(), Keep: v.policy.Keep}
}

// stopped reports whether the job has made its last write.
func (v *source) stopped(s *fsm.Snapshot) bool {
	for row := range s.JobRows(v.job.Name) {
		if !row.Live() || row.Task != v.task.Name {
			continue
		}
		if row.Node == v.NodeID && mounts(s, row, v.Volume) {
			return false
		}
	}
	return !v.active
}

// empty reports whether the node has found no files in the volume.
func (v *source) empty(s *fsm.Snapshot) bool {
	n := s.Node(v.NodeID)
	if n == nil || n.Volume(v.Volume) == nil {
		return false
	}
	return n.Volume(v.Volume).Empty || !n.Volume(v.Volume).Filled
}

func (found sources) addJob(s *fsm.Snapshot, j *api.Job) {
	if j == nil || j.Parent != "" {
		return
	}
	for _, t := range j.Tasks {
		for i, r := range t.Volumes {
			if r.Backup != nil {
				found.addSlots(s, source{job: j, task: t, policy: *r.Backup}, i)
			} else if !r.Reads() && s.BacksUpByDefault(j, r.Source) {
				found.addSlots(s, source{job: j, task: t, policy: unaskedPolicy(), unasked: true}, i)
			}
		}
	}
}

// addSlots adds the volumes that a task's instances use, and those that its slots are bound to.
func (found sources) addSlots(s *fsm.Snapshot, task source, request int) {
	j := task.job
	nameFor := func(slot uint32) string { return task.task.ForSlot(slot).Volumes[request].Source }
	for row := range s.JobRows(j.Name) {
		if row.Task == task.task.Name && row.Wanted() && mounts(s, row, nameFor(row.Slot)) {
			v := task
			v.slot, v.NodeID = row.Slot, row.Node
			v.active = !j.Stopped
			if row.Phase == api.PhaseRunning {
				v.row = row
			}
			found.add(s, v, nameFor(row.Slot))
		}
	}
	bySlot := map[uint32][]api.VolumeBinding{}
	for b := range s.VolumeBindings(j.Name, "") {
		if b.Volume == nameFor(b.Slot) {
			bySlot[b.Slot] = append(bySlot[b.Slot], b)
		}
	}
	for slot, candidates := range bySlot {
		if b, ok := j.BindingOf(task.task.Name, candidates); ok {
			v := task
			v.slot, v.NodeID = slot, b.NodeID
			v.active = !j.Stopped && int64(slot) < int64(j.CountOf(v.task))
			found.add(s, v, b.Volume)
		}
	}
}

// mounts reports whether an instance uses the volume. During an update, an instance of the old version may not use
// it, and the volume of that name on its node may belong to somebody else.
func mounts(s *fsm.Snapshot, row model.AllocationRow, volume string) bool {
	return view.TaskOf(s, &row).Uses(volume)
}

func (found sources) add(s *fsm.Snapshot, v source, volume string) {
	var exists bool
	v.VolumeHome, exists = s.HomeAt(v.NodeID, volume)
	if !exists {
		return
	}
	if n := s.Node(v.NodeID); n != nil && n.Volume(volume) != nil {
		v.host = n.Volume(volume).IsConfigured()
	}
	if v.unasked && !v.hasHadData(s) {
		return
	}
	row, _ := s.BackedUpVolume(v.Ref)
	if v.unasked && s.IsContinuousByDefault(v.job.ForSlot(v.slot), v.task.Name, row) {
		v.policy.Continuous = "postgres"
	}
	v.label = s.VolumeAt(v.NodeID, volume).VolumeLabel
	if !v.active && v.isDump() {
		v.policy = atRest(v.policy.Every, v.policy.Keep)
	}
	v.noteBorrowers(s)
	v.follows = v.active && v.policy.FollowsChanges() && s.FSMVersion() >= watchVersion
	if o := found[v.VolumeKey]; o == nil || v.outranks(o) {
		found[v.VolumeKey] = &v
	}
}

// outranks reports whether v takes precedence over o as a volume's source. Within a task, the lower slot wins a tie.
func (v *source) outranks(o *source) bool {
	if v.unasked != o.unasked {
		return o.unasked
	}
	if v.rank() != o.rank() {
		return v.rank() > o.rank()
	}
	return v.task == o.task && v.slot < o.slot
}

// check returns the reason why the volume can't be backed up right now.
func (v *source) check(s *fsm.Snapshot) error {
	n := s.Node(v.NodeID)
	switch {
	case n == nil:
		return failure("the volume's node was removed")
	case n.Status != api.NodeReady:
		return failure("node %s is %s", n.Name, n.Status)
	case n.Volume(v.Volume) == nil:
		return failure("the volume is missing from node %s", n.Name)
	case !n.Volume(v.Volume).Namespaces.Allows(v.job.Namespace()),
		n.Volume(v.Volume).IsConfigured() && v.job.NoHost:
		return failure("the job may not use the volume on node %s", n.Name)
	case n.Volume(v.Volume).State.IsSpare():
		return failure("the volume on node %s is not the current copy", n.Name)
	case slices.Contains(n.MovingVolumes, v.Volume):
		return failure("the volume is being moved or restored")
	case v.isDump() && v.row.ID == 0:
		return failure("%s is not running, so it cannot run the backup command", v.instance())
	}
	return nil
}

func (v *source) isDump() bool { return len(v.policy.Command) > 0 }

// ready reports whether a backup is likely to succeed.
func (v *source) ready(s *fsm.Snapshot) bool {
	if v.check(s) != nil {
		return false
	}
	if !v.isDump() && v.empty(s) {
		return false
	}
	if v.awaitsFinding(s) {
		return false
	}
	if v.lent || v.job.Type.Completes() {
		return true
	}
	return v.row.Health == api.HealthHealthy || s.Completed(v.job.Name, v.task.Name, v.job.Version, v.slot)
}

// onHost reports whether the backups are reserved for users with api.CapHost. They outlive a namespace's host access.
func (v *source) onHost() bool { return v.host || v.task.ReachesHost() }

func (v *source) fullName() string { return api.QualifiedName(v.job.Namespace(), v.Volume) }
