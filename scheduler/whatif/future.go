package whatif

import (
	"cmp"
	"iter"
	"slices"
	"time"

	"cube/api"
	"cube/internal/model"
)

// future extends draft with the ability to apply plans. It assumes that the submitted jobs' instances always start and
// stop successfully.
type future struct {
	*draft
	now         time.Time
	instances   map[string][]*instance // instances holds each submitted job's instances, in JobRows order.
	byID        map[api.ID]*instance
	added       map[int][]*instance // new instances, by node ordinal
	lastID      api.ID
	deployments map[string]*model.Deployment
	completed   map[slotOfJob]bool // in the submitted versions
}

type slotOfJob struct {
	taskOf
	slot uint32
}

// instance is an allocation with its ports and devices.
type instance struct {
	model.AllocationRow
	ports  []api.PortBinding
	claims []api.DeviceClaim
}

func newFuture(s State, now time.Time) *future {
	return &future{draft: newDraft(s), now: now, instances: map[string][]*instance{}, byID: map[api.ID]*instance{},
		added: map[int][]*instance{}, deployments: map[string]*model.Deployment{}, completed: map[slotOfJob]bool{},
		lastID: 1 << 63} // Start above all real IDs to avoid collisions.
}

// submit makes job the current version and starts its deployment.
func (f *future) submit(job *api.Job) {
	f.jobs[job.Name] = job
	for row := range f.State.JobRows(job.Name) {
		i := &instance{row, f.Ports(row.ID), f.Claims(row.ID)}
		f.byID[row.ID] = i
		f.instances[job.Name] = append(f.instances[job.Name], i)
	}
	d := &model.Deployment{Job: job.Name, Version: job.Version, Status: api.DeploymentRunning, Since: f.now}
	for _, t := range job.Tasks {
		replacesInstances := effect(f.State.Job(job.Name), t) == api.EffectDestructive
		if replacesInstances || f.State.Deployment(job.Name).Unpromoted(t.Name) {
			d.Tasks = append(d.Tasks, api.DeploymentTask{Task: t.Name, Canaries: min(t.Update.Canary, t.Count)})
		}
	}
	f.deployments[job.Name] = d
}

// apply applies the plan for a submitted job.
func (f *future) apply(p *model.JobPlan) {
	for _, stop := range p.Stops {
		f.byID[stop.Allocation].Desired = api.DesiredStop
	}
	for _, id := range p.InPlace {
		f.byID[id].Version = f.Job(p.Job).Version
	}
	for _, x := range p.Preemptions {
		if i := f.byID[x.Allocation]; i != nil {
			i.Desired = api.DesiredStop
			continue
		}
		for row := range f.draft.JobRows(x.Job) {
			if row.ID == x.Allocation && row.Live() {
				f.end(row, api.PhaseComplete)
			}
		}
	}
	for i := range p.Placements {
		f.place(p.Job, &p.Placements[i])
	}
	if len(p.Placements) > 0 {
		slices.SortStableFunc(f.instances[p.Job], func(a, b *instance) int {
			return cmp.Or(cmp.Compare(a.Task, b.Task), cmp.Compare(a.Slot, b.Slot))
		})
	}
}

func (f *future) place(job string, p *model.Placement) {
	node, _ := f.ordinal(p.Node)
	f.lastID++
	i := &instance{model.AllocationRow{ID: f.lastID, Job: job, Task: p.Task, Slot: p.Slot, Version: p.Version,
		Node: p.Node, NodeOrdinal: node, Replaces: p.Replaces, Held: p.Held, CreatedAt: f.now.UnixNano()},
		p.Ports, p.Devices}
	f.byID[i.ID] = i
	f.instances[job] = append(f.instances[job], i)
	f.added[node] = append(f.added[node], i)
	f.held[node] = f.held[node].Add(p.Held)
	f.chargeQuota(job, p.Held, 1)
	f.claim(node, p.Ports, p.Devices, 1)
}

// advance moves the given jobs' instances to their next state and reports whether anything changed. It assumes that old
// instances stop before new ones become healthy.
func (f *future) advance(jobs []string) (changed bool) {
	for _, step := range []func(job string) bool{f.startAndStop, f.becomeHealthy, f.promote} {
		for _, job := range jobs {
			changed = step(job) || changed
		}
		if changed {
			break
		}
	}
	return changed
}

func (f *future) startAndStop(job string) (changed bool) {
	for _, i := range f.instances[job] {
		if !i.Live() {
			continue
		}
		switch {
		case i.Desired == api.DesiredStop:
			i.Phase = api.PhaseComplete
			f.release(i.AllocationRow, i.ports, i.claims)
			changed = true
		case i.Phase != api.PhaseRunning:
			i.Phase = api.PhaseRunning
			changed = true
		case i.Version == f.Job(job).Version && f.Job(job).MustComplete(f.Job(job).Task(i.Task)):
			i.Phase = api.PhaseComplete
			f.release(i.AllocationRow, i.ports, i.claims)
			f.completed[slotOfJob{taskOf{job, i.Task}, i.Slot}] = true
			changed = true
		}
	}
	return changed
}

// Completed implements scheduler.State.
func (f *future) Completed(job, task string, version uint64, slot uint32) bool {
	if f.completed[slotOfJob{taskOf{job, task}, slot}] && version == f.Job(job).Version {
		return true
	}
	return f.draft.Completed(job, task, version, slot)
}

func (f *future) becomeHealthy(job string) (changed bool) {
	version := f.Job(job).Version
	for _, i := range f.instances[job] {
		if i.Wanted() && i.Version == version && !i.Proven() {
			i.Reloading = false
			i.Health = api.HealthHealthy
			changed = true
		}
	}
	return changed
}

// promote promotes the job's deployment if all its canaries are running.
func (f *future) promote(job string) (changed bool) {
	d := f.deployments[job]
	running := map[string]int{}
	for _, i := range f.instances[job] {
		if i.Wanted() && i.Version == d.Version {
			running[i.Task]++
		}
	}
	lacksCanaries := func(t api.DeploymentTask) bool { return running[t.Task] < t.Canaries }
	if len(d.Tasks) == 0 || slices.ContainsFunc(d.Tasks, lacksCanaries) {
		return false
	}
	d.Tasks = nil
	return true
}

// JobRows implements scheduler.State for the submitted jobs.
func (f *future) JobRows(job string) iter.Seq[model.AllocationRow] {
	return func(yield func(model.AllocationRow) bool) {
		all := f.instances[job]
		for n, i := range all {
			latest := n+1 == len(all) || all[n+1].Slot != i.Slot || all[n+1].Task != i.Task
			if !latest && !i.Live() {
				continue
			}
			if !yield(i.AllocationRow) {
				return
			}
		}
	}
}

// VolumesHeld implements scheduler.State.
func (f *future) VolumesHeld(node int) map[string]api.VolumeUsers {
	held := f.draft.VolumesHeld(node)
	for _, i := range f.added[node] {
		f.holdVolumes(held, &i.AllocationRow)
	}
	return held
}

// Deployment implements scheduler.State for the submitted jobs.
func (f *future) Deployment(job string) *model.Deployment { return f.deployments[job] }
