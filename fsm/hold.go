package fsm

import (
	"slices"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// hold keeps a restored state from acting on what may no longer be true. RaiseEpoch begins it, and Resume ends it.
// Its slices are copied on write.
type hold struct {
	Active bool     `json:",omitempty"`
	Copies []string `json:",omitempty"` // the IDs of the copies that were bound in the snapshot
	// Running has the jobs of which a node has reported an instance. No others may start.
	Running []string `json:",omitempty"` // sorted
	// Orphans outlast the hold, until their nodes report that they have ended.
	Orphans []Orphan `json:",omitempty"`
}

// Orphan is an instance that a node has reported during the hold, and that has no allocation.
type Orphan struct {
	api.Orphan
	ID       api.ID
	Stopping bool `json:",omitempty"` // its node has registered since the hold, and was told to stop it
	// HostPaths has the bindings that the instance's placement made. The orphan must carry them, because a node keeps
	// no record of a host path, as it does of a volume.
	HostPaths []api.HostBinding `json:",omitempty"`
}

// Held reports whether the state was restored, and no user has resumed the cluster yet.
func (t *tables) Held() bool { return t.hold.Active }

// CheckNotHeld returns the refusal for what has to wait for the end of the hold, or nil.
func (t *tables) CheckNotHeld() error {
	if !t.Held() {
		return nil
	}
	return api.Errorf(api.CodeConflict, "the cluster is on hold after a restore, so its volumes, stores and DNS stay as they are, and it calls no webhook. Run 'cube operator resume' first, unless this is a drill: 'cube volume backup rehearse' works on hold")
}

// HoldOn returns why no plan may place or stop the job's instances, or "". CommitPlan enforces it.
func (t *tables) HoldOn(name string) api.Reason {
	if !t.Held() && len(t.hold.Orphans) == 0 {
		return ""
	}
	sources := t.writtenByJob(name)
	for _, o := range t.hold.Orphans {
		sameData := slices.ContainsFunc(o.Writes, func(s string) bool { return slices.Contains(sources, s) })
		sameJob := o.Job == name && len(o.Writes)+len(sources) > 0
		if sameData || sameJob {
			return t.waitFor(o)
		}
	}
	if t.Held() && len(sources) > 0 {
		return reason.ClusterHeld.New()
	}
	if t.HoldsAllJobs() && !t.mayRunOnHold(t.jobs.get(name).current()) {
		return reason.ClusterHeld.New()
	}
	return ""
}

// HoldsAllJobs reports whether there is a hold that also keeps jobs without data from starting. They may have been
// stopped since the backup, and in a drill they would send mail with production's secrets.
func (t *tables) HoldsAllJobs() bool { return t.Held() && t.fsmVersion >= 2 }

// mayRunOnHold reports whether a job without data may be placed and stopped during the hold. The job may be nil.
func (t *tables) mayRunOnHold(j *api.Job) bool {
	if j == nil || j.Stopped || j.IsConsole() { // A person has asked for a console or a rehearsal.
		return true
	}
	name := j.Name
	if j.OneOff != nil {
		name = j.Parent
	}
	_, running := slices.BinarySearch(t.hold.Running, name)
	return running
}

// noteRunning records that a node has an instance of the job.
func (s *state) noteRunning(job string) {
	at, known := slices.BinarySearch(s.hold.Running, job)
	if s.HoldsAllJobs() && !known {
		s.hold.Running = slices.Insert(slices.Clip(s.hold.Running), at, job)
		s.resourcesFreed()
	}
}

func (t *tables) waitFor(o Orphan) api.Reason {
	if t.Held() {
		return reason.ClusterHeld.New()
	}
	if n, _ := t.nodes.get(o.NodeID); n.node != nil && n.node.Status == api.NodeDown {
		return reason.LostOrphan.New(o.NodeName, t.LostNode(o.NodeID))
	}
	return reason.AwaitOrphan.New(o.NodeName)
}

// writtenByJob returns the sources that a job writes to. It includes earlier versions, because their instances may
// still run.
func (t *tables) writtenByJob(name string) (sources []string) {
	j := t.jobs.get(name)
	if j == nil {
		return nil
	}
	for _, b := range t.volumes.bindingsOfJob(name, "") { // Further instances have volumes of their own.
		if !b.Use.Unused {
			sources = append(sources, b.Volume)
		}
	}
	for _, v := range j.versions {
		for _, task := range v.job.Tasks {
			sources = append(sources, task.WrittenSources()...)
		}
	}
	return sources
}

func (s *state) beginHold() {
	s.hold = hold{Active: true}
	s.recoveries = nil
	s.distrustLeases(func(string) bool { return true })
	for _, b := range s.AllVolumeBindings() {
		s.hold.Copies = append(s.hold.Copies, b.Copy)
	}
	for _, n := range s.nodes.rows.Items() {
		n.node = new(*n.node)
		n.node.Restored = true
		s.putNode(n)
	}
}

// stopVanished runs when a node first registers after a restore. It stops the allocations that the node no longer has.
// Otherwise, the node would start them again, while a successor may run on another node, or the job has ended. Only a
// new placement waits for that to be known. After the hold, this only matters for allocations that keep data.
func (s *state) stopVanished(old *api.Node, present []api.ID) {
	if old == nil || !old.Restored {
		return
	}
	for _, a := range s.liveAllocations(s.handles[old.ID]) {
		if slices.Contains(present, a.id) {
			s.noteRunning(s.names[a.job])
			continue
		}
		if !s.HoldsAllJobs() && !s.taskOf(&a).KeepsData() {
			continue
		}
		j := s.jobs.get(s.names[a.job])
		stop := model.Stop{Allocation: a.id, Reason: reason.VolumeRestored.New()}
		if s.stop(j, stop) {
			s.emitStopping(nil, stop)
			s.evaluate(j, api.CauseRestore, "", nil)
		}
	}
}

// noteOrphans records the orphans that a node reports. After the hold, a node can't add orphans. Otherwise, any node
// could block any job.
func (s *state) noteOrphans(n *api.Node, reported []Orphan) {
	before := s.OrphansOn(n.ID)
	s.dropOrphans(func(o Orphan) bool { return o.NodeID == n.ID })
	all := slices.Clip(s.hold.Orphans)
	for _, o := range reported {
		if s.Held() || slices.ContainsFunc(before, func(b Orphan) bool { return b.ID == o.ID }) {
			o.NodeID, o.NodeName = n.ID, n.Name
			o.Stopping = !s.Held()
			all = append(all, o)
		}
		if s.Held() {
			s.bindOrphan(o, n)
			s.noteRunning(o.Job)
		}
	}
	s.hold.Orphans = all
}

func (s *state) dropOrphans(selects func(Orphan) bool) {
	if slices.ContainsFunc(s.hold.Orphans, selects) {
		s.hold.Orphans = slices.DeleteFunc(slices.Clone(s.hold.Orphans), selects)
		s.resourcesFreed()
	}
}

// OrphansOn returns a node's orphans.
func (t *tables) OrphansOn(node string) (orphans []Orphan) {
	for _, o := range t.hold.Orphans {
		if o.NodeID == node {
			orphans = append(orphans, o)
		}
	}
	return orphans
}

// HasOrphansToStop reports whether a node has to register, to learn that the hold has ended.
func (t *tables) HasOrphansToStop(node string) bool {
	return !t.Held() && slices.ContainsFunc(t.OrphansOn(node), func(o Orphan) bool { return !o.Stopping })
}

// Resume ends the hold, if there is one. The nodes that have not reported count as down.
type Resume struct{}

func (*Resume) apply(s *state, _ string) Result {
	if !s.Held() {
		return s.done()
	}
	s.hold = hold{Orphans: s.hold.Orphans}
	// The last sign of life is as old as the backup, so it doesn't show how long the outage was.
	s.notifications.Alive = signOfLife{}
	s.touch(WatchKey{Table: TableSettings})
	absent := &NodesDown{Reason: reason.NotReported.New()}
	for _, n := range s.nodes.rows.Items() {
		if n.node.Restored {
			absent.Nodes = append(absent.Nodes, n.id)
		} else if s.HasOrphansToStop(n.id) {
			n.node = new(*n.node)
			s.putNode(n) // This wakes its poll.
		}
	}
	s.resourcesFreed()
	return s.nodesDown(absent)
}

// Hold compares the nodes' reports with the restored state. The caller sets Wait.
func (s *Snapshot) Hold() *api.Hold {
	h := &api.Hold{Held: s.Held()}
	if !h.Held {
		return h
	}
	for n := range s.Nodes() {
		if n.Restored {
			h.Absent = append(h.Absent, n.Name)
		} else {
			h.Reported++
		}
	}
	for _, o := range s.hold.Orphans {
		if j := s.Job(o.Job); j != nil && !j.Stopped {
			o.RestoredVersion = j.Version
		}
		h.Orphans = append(h.Orphans, o.Orphan)
	}
	h.Volumes = s.volumeDifferences()
	return h
}

func (s *Snapshot) volumeDifferences() (found []api.VolumeDifference) {
	bound := map[VolumeKey]bool{}
	for _, b := range s.AllVolumeBindings() {
		k := VolumeKey{b.NodeID, b.Volume}
		if kind := s.differenceOf(b); kind != "" && !bound[k] {
			found = append(found, api.VolumeDifference{Kind: kind, Volume: b.Volume, Job: b.Job, NodeName: b.NodeName})
		}
		bound[k] = true
	}
	for n := range s.Nodes() {
		for _, v := range n.Volumes {
			managed := !v.IsConfigured() || v.Label.Owner != ""
			if !managed || v.Empty {
				continue
			}
			if !n.Restored && !bound[VolumeKey{n.ID, v.Name}] {
				found = append(found,
					api.VolumeDifference{Kind: api.DifferenceUnbound, Volume: v.Name, NodeName: n.Name})
			}
		}
	}
	return found
}

func (s *Snapshot) differenceOf(b api.VolumeBinding) api.DifferenceKind {
	n := s.Node(b.NodeID)
	switch {
	case n == nil || n.Restored || n.Status == api.NodeDown:
		return api.DifferenceAbsent
	case s.VolumeData(b.NodeID, b.Volume).Lost:
		return api.DifferenceMissing
	case b.Use.Unused && !slices.Contains(s.hold.Copies, b.Copy):
		return api.DifferenceUnbound
	case !slices.Contains(s.hold.Copies, b.Copy):
		return api.DifferenceNewer
	}
	return ""
}

func (t *tables) persistHold(k *snapshotWriter) {
	if t.Held() || len(t.hold.Orphans) > 0 {
		k.json(t.hold)
	}
}
