package fsm

import (
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/internal/model"
)

// OneOffs returns the state of a job's release steps and consoles, newest first.
func (t *tables) OneOffs(parent string) (runs []model.OneOffRun) {
	for _, name := range t.jobs.launches.OneOffs(parent) {
		if j := t.jobs.get(name); j.current().StandbyRun() == nil {
			runs = append(runs, t.oneOffRun(j))
		}
	}
	return runs
}

func (t *tables) oneOffRun(j *job) model.OneOffRun {
	run := model.OneOffRun{Job: j.current()}
	var a allocation
	t.eachOfJob(j.handle, func(next allocation) bool {
		if next.id > a.id { // There are several if a node was denied the image.
			a = next
		}
		return true
	})
	if a.id != 0 {
		run.Allocation, run.Active = a.id, !t.confirmedGone(&a)
		if n, _ := t.nodes.get(t.names[a.node]); run.Active && n.node.Status == api.NodeDown {
			run.DownNode = t.LostNode(n.id)
		}
	}
	open := t.evaluations.get(t.counters(j.handle).open)
	handedOver := a.failure == model.FailureImageDenied && a.desired == api.DesiredStop
	switch {
	case t.completed(j, run.Job.Version, j.versions[0].handles[0], 0):
		run.Status = api.OneOffComplete
	case run.Job.Stopped:
		run.Status = api.OneOffFailed
	case (a.id == 0 && open != nil) || handedOver:
		run.Status, run.Active = api.OneOffPending, true
	case a.id == 0 || !a.wanted():
		run.Status = api.OneOffFailed
	case a.phase == api.PhaseRunning:
		run.Status = api.OneOffRunning
	default:
		run.Status = api.OneOffPending
	}
	return run
}

// openConsole launches the one-off job for a console.
func (s *state) openConsole(parent *api.Job, r *api.ConsoleRequest, who string) Result {
	t, err := parent.CheckConsole(r)
	if err != nil {
		return refused(s.index, err)
	}
	if err := s.checkStoredRun(parent); err != nil {
		return refused(s.index, err)
	}
	child := parent.ConsoleJob(t, r)
	child.SubmittedBy = who
	writesToService := r.Write && !parent.Type.Completes()
	// yields reports whether an instance must stop, so that the console can write to its volume. Without r.Write, only
	// a crashing instance must. A run of a periodic or parameterized job never must, because it ends by itself.
	yields := func(a *allocation, v api.VolumeRequest) bool {
		if parent.Launches() {
			return false
		}
		if r.Release && slices.Contains(t.Release.Volumes, v.Name) {
			return true
		}
		return s.crashing(a) || writesToService
	}
	child.OneOff.Exclusive = writesToService && len(t.WrittenHostPaths()) > 0
	if err := s.lendVolumes(parent, child, yields); err != nil {
		return refused(s.index, err)
	}
	if busy := child.OneOff.ReadOnly; r.Write && len(busy) > 0 {
		return refused(s.index, api.Errorf(api.CodeConflict, "a run or another command is writing to volume %s: wait until it has ended", busy[0]))
	}
	result := s.done()
	result.Registered = []RegisteredJob{s.launchOneOff(child, "-exec-", who)}
	return result
}

// crashing reports whether an instance is in a crash loop. A slow start doesn't count, because the instance may be
// restoring a backup, or recovering from a power cut.
func (s *state) crashing(a *allocation) bool {
	// Restarts add up over months. If the program has now run this long, they don't indicate a crash loop.
	const settled = time.Minute
	if !a.keepsFailing() || a.health == api.HealthHealthy {
		return false
	}
	return a.phase != api.PhaseRunning || s.time().Sub(time.UnixMilli(a.started)) < settled
}

// slotInstances returns the allocations in a slot of a job and of the runs that it has launched.
func (s *state) slotInstances(job, task string, slot uint32) (instances []allocation) {
	handle, known := s.handles[task]
	if !known {
		return nil
	}
	for _, name := range append(s.jobs.launches.Children(job), job) {
		instances = append(instances, s.allocations.ofSlot(s.jobs.get(name).handle, handle, slot)...)
	}
	return instances
}

// lendVolumes decides how a new one-off job may use the volumes of its parent's slot, and changes child accordingly.
// The job may write to a single-writer volume if yields is true for the instance that writes to it now. Otherwise, the
// job only reads that volume.
func (s *state) lendVolumes(parent, child *api.Job, yields func(*allocation, api.VolumeRequest) bool) error {
	o, task := child.OneOff, child.Tasks[0]
	instances := s.slotInstances(parent.Name, task.Name, o.Slot)
	// If another one-off job has the volumes, a console only reads them. It doesn't wait, because a user is waiting for
	// the console.
	taken := o.Console && slices.ContainsFunc(s.OneOffs(parent.Name), func(r model.OneOffRun) bool {
		sameSlot := r.Task() == task.Name && r.Job.OneOff.Slot == o.Slot
		return r.Active && r.Job.OneOff.Exclusive && sameSlot
	})
	var busy []string // the names of the mounts that an instance keeps writing to
	for _, v := range task.Mounts() {
		var writer *allocation
		if v.OneWriter() {
			writer = s.writerAmong(instances, v)
		}
		if writer == nil && !o.Console {
			writer = s.instanceExcluding(parent.Name, v)
		}
		if writer == nil && !v.OneWriter() {
			continue
		}
		switch {
		case taken || (writer != nil && !yields(writer, v)):
			busy = append(busy, v.Name)
		case writer != nil || !slices.ContainsFunc(instances, func(a allocation) bool { return a.wanted() }):
			o.Exclusive = true
		}
	}
	if !o.Exclusive { // Otherwise, the instances are stopped anyway.
		o.ReadOnly = busy
		makeReadOnly(task.Volumes, busy)
		makeReadOnly(task.SharedMounts, busy)
	}
	return s.pinToData(parent, child, instances)
}

func makeReadOnly(mounts []api.VolumeRequest, names []string) {
	for i := range mounts {
		if slices.Contains(names, mounts[i].Name) {
			mounts[i].Access = api.AccessMultiReader
		}
	}
}

// writerAmong returns the instance that writes to the volume and is not being stopped, or nil.
func (t *tables) writerAmong(instances []allocation, v api.VolumeRequest) *allocation {
	same := func(o api.VolumeRequest) bool { return o.Source == v.Source && !o.Reads() }
	for i := range instances {
		if a := &instances[i]; a.wanted() && slices.ContainsFunc(t.taskOf(a).Mounts(), same) {
			return a
		}
	}
	return nil
}

// instanceExcluding returns an instance of the job that keeps the request from writing and is not being stopped, or
// nil. It finds what an earlier version does with a volume of a release step, in any task and slot.
func (t *tables) instanceExcluding(job string, v api.VolumeRequest) (found *allocation) {
	t.eachOfJob(t.jobs.get(job).handle, func(a allocation) bool {
		if a.wanted() && t.taskOf(&a).ForSlot(a.slot).Excludes(v) {
			found = &a
		}
		return found == nil
	})
	return found
}

// pinToData constrains a one-off job to the node that has its slot's data, unless the job's own bindings already keep
// it there.
func (t *tables) pinToData(parent, child *api.Job, instances []allocation) error {
	o, task := child.OneOff, child.Tasks[0]
	o.NoBindings = o.Slot > 0 || parent.Type.EveryNode()
	if !o.NoBindings && len(o.ReadOnly) == 0 {
		return nil
	}
	node := ""
	for _, b := range t.bindingsOfSlot(parent, task.Name, o.Slot) {
		node = b.NodeID
	}
	for _, b := range t.HostBindings(parent, parent.Task(task.Name), o.Slot) {
		node = b.NodeID
	}
	if parent.Type.EveryNode() && len(instances) > 0 {
		node = t.names[instances[len(instances)-1].node]
	}
	writes := slices.ContainsFunc(task.Volumes, func(v api.VolumeRequest) bool { return !v.Reads() })
	switch {
	case node != "":
		task.Constraints = append(task.Constraints,
			api.Constraint{Attribute: "node.id", Operator: api.OpEqual, Value: node})
	case o.NoBindings && writes:
		return api.Errorf(api.CodeNotFound, "instance %s has no volumes, because it has never run",
			api.InstanceName(parent.Name, task.Name, o.Slot))
	}
	return nil
}

// launchOneOff names a one-off job after its parent and submits it.
func (s *state) launchOneOff(child *api.Job, infix, who string) RegisteredJob {
	const digits = 8
	namespace, stem := api.SplitName(child.Parent)
	maxStem := api.MaxNameLength - len(infix) - digits
	stem = strings.TrimRight(stem[:min(len(stem), maxStem)], "-")
	for child.Name == "" || s.isJob(child.Name) {
		child.Name = api.QualifiedName(namespace, stem+infix+s.text.Format(s.newID())[:digits])
	}
	r := s.registerJob(child, registration{cause: api.CauseLaunch, who: who})
	for _, written := range child.WrittenVolumes() {
		s.distrustStandby(written.Source)
	}
	if parent := s.jobs.get(child.Parent); child.OneOff.Exclusive && !s.fullyStopped(parent) {
		s.evaluate(parent, api.CauseOneOff, "", nil)
	}
	return r
}

// expiredOneOffs returns the one-off jobs of parent that can be deleted. A console is deleted as soon as it has ended.
// The latest release steps of each task are kept for their logs, and the latest job of a standby for its result.
func (t *tables) expiredOneOffs(parent string) (names []string) {
	const keptReleases = 3
	seen := map[string]int{}
	for _, run := range t.OneOffs(parent) {
		kept := false
		if current := t.currentJob(parent); !run.Job.IsConsole() && current != nil {
			seen[run.Task()]++
			kept = seen[run.Task()] <= keptReleases && current.Task(run.Task()) != nil &&
				run.Job.CreateIndex > current.CreateIndex
		}
		if !kept && !run.Active {
			names = append(names, run.Job.Name)
		}
	}
	for _, name := range t.jobs.launches.OneOffs(parent) {
		j := t.jobs.get(name)
		standby := j.current().StandbyRun()
		if standby == nil || t.oneOffRun(j).Active {
			continue
		}
		if t.currentJob(parent) == nil || t.OwnVolume(standby.Mounts[0].Source).Standby.Job != name {
			names = append(names, name)
		}
	}
	return names
}
