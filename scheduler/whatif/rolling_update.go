package whatif

import (
	"cmp"
	"slices"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
	"cube/scheduler"
)

// maxUpdateWork keeps an update simulation from taking more than a fraction of a second. The cost of each step is the
// number of nodes plus the number of instances in the updated jobs. The limit is enough to replace about 500 instances
// one at a time.
const maxUpdateWork = 1_000_000

// rollingUpdate simulates updates step by step, because the final state doesn't show whether old and new instances fit
// side by side. It assumes that every new instance becomes healthy, that release steps succeed, and that canaries are
// promoted.
type rollingUpdate struct {
	*future
	names  []string                     // of the jobs that change
	placed map[string][]model.Placement // by job
	// gaps records the downtime that each task incurs because of insufficient capacity.
	gaps map[taskOf]*api.Gap
	// served has the tasks with a healthy instance at the start, and down those of them that have none at some point.
	// A renamed task is listed under its new name.
	served, down map[taskOf]bool
	// final is the plan computed after the update stopped making progress. It is nil if the simulation was cut short.
	final *model.Plan
	// blockedRelease is set if a release step only has room once the counts of its own version apply.
	blockedRelease *api.Deadlock
}

type taskOf struct{ job, task string }

// predictUpdates simulates the rolling updates for the named jobs and adds the results to f.
func (p *planning) predictUpdates(f *api.Forecast, names []string, o scheduler.Options) {
	u := p.newRollingUpdate(names, time.Unix(0, o.Now))
	stops := func(t api.TaskForecast) bool { return t.Replace+t.Stop > 0 }
	if anyTask(f, stops) || u.awaitsRelease() {
		u.run(o)
	}
	unplaced := func(t api.TaskForecast) bool { return t.Explanation != nil }
	if !anyTask(f, unplaced) && u.deadlock() != nil {
		later := p.newRollingUpdate(names, u.now)
		later.finishBatchWork()
		later.run(o)
		f.Deadlock = later.deadlock()
	}
	for i := range f.Jobs {
		job := &f.Jobs[i]
		for k := range job.Tasks {
			if job.Tasks[k].Replace > 0 {
				u.describe(u.Job(job.Name), &job.Tasks[k])
			}
		}
		if job.Changed {
			f.RawDowntime = append(f.RawDowntime, u.disruptions(job)...)
		}
	}
}

func anyTask(f *api.Forecast, matches func(api.TaskForecast) bool) bool {
	return slices.ContainsFunc(f.Jobs, func(j api.JobForecast) bool { return slices.ContainsFunc(j.Tasks, matches) })
}

func (p *planning) newRollingUpdate(names []string, now time.Time) *rollingUpdate {
	u := &rollingUpdate{future: newFuture(p.State, now), names: names, placed: map[string][]model.Placement{},
		gaps: map[taskOf]*api.Gap{}, down: map[taskOf]bool{}}
	for _, name := range names {
		// Restore the dependencies and the release steps, since they affect the order of the update.
		job, submitted := *p.Job(name), p.submitted[name]
		job.Tasks = submitted.Tasks
		job.Unreleased, job.Holds = submitted.Unreleased, submitted.Holds
		job.KeptCounts = job.CountsToKeep(p.State.Job(name))
		job.SubmittedAt = now
		u.submit(&job)
	}
	u.served = u.healthyTasks()
	return u
}

func (u *rollingUpdate) run(o scheduler.Options) {
	o.Cache = &scheduler.Cache{}
	for work := 0; work < maxUpdateWork; work += len(u.nodes) {
		plan := scheduler.Schedule(u.future, u.evaluations(u.names), o)
		for i := range plan.Jobs {
			p := &plan.Jobs[i]
			u.noteGaps(p)
			u.placed[p.Job] = append(u.placed[p.Job], p.Placements...)
			u.apply(p)
			work += 1 + len(u.instances[p.Job])
		}
		u.noteDownTasks()
		changed := u.advance(u.names)
		if changed || !plan.Empty() {
			continue
		}
		released := u.releaseNext(plan, o)
		if !released {
			u.final = plan
			return
		}
	}
}

// healthyTasks returns the tasks that have an instance in rotation.
func (u *rollingUpdate) healthyTasks() map[taskOf]bool {
	healthy := map[taskOf]bool{}
	for _, name := range u.names {
		last := "" // The instances are sorted by task.
		for _, i := range u.instances[name] {
			if i.Task != last && i.Wanted() && i.Health == api.HealthHealthy {
				healthy[taskOf{name, u.currentName(u.JobVersion(name, i.Version), i.Task)}] = true
				last = i.Task
			}
		}
	}
	return healthy
}

// currentName returns the name that a task of a version has in the submitted one. It keeps its name if it is removed.
func (u *rollingUpdate) currentName(version *api.Job, task string) string {
	if t := version.RenamedIn(u.Job(version.Name), task); t != nil {
		return t.Name
	}
	return task
}

func (u *rollingUpdate) noteDownTasks() {
	healthy := u.healthyTasks()
	for task := range u.served {
		if !healthy[task] {
			u.down[task] = true
		}
	}
}

// noteGaps records the instances that p stops early because there is no room to start their replacements first.
func (u *rollingUpdate) noteGaps(p *model.JobPlan) {
	down := map[taskOf]int{}
	for _, stop := range p.Stops {
		why := reason.Only(stop.Reason, reason.OrderNoRoom, reason.OrderNoQuota, reason.OrderRoomNeeded)
		if why == "" {
			continue
		}
		task := taskOf{p.Job, u.byID[stop.Allocation].Task}
		down[task]++
		if u.gaps[task] == nil || u.gaps[task].Instances < down[task] {
			u.gaps[task] = &api.Gap{Instances: down[task], RawReason: why}
		}
	}
}

// describe adds the simulation results to the task's forecast.
func (u *rollingUpdate) describe(job *api.Job, f *api.TaskForecast) {
	t := job.Task(f.Task)
	if u.final != nil && job.Type == api.JobService {
		f.Nodes = u.spread(u.placed[job.Name], t.Name)
		if e := u.obstacle(job, t.Name); e != nil {
			f.Stuck = true
			f.Explanation = cmp.Or(f.Explanation, e)
			return
		}
	}
	gap := u.gaps[taskOf{job.Name, t.Name}]
	// Canaries cause no downtime, because they run alongside the old instances even with stop-first.
	if why, n := t.StopsFirst(job.Type), f.Replace-t.Update.Canary; why != "" && n > 0 {
		gap = &api.Gap{Instances: min(t.Update.MaxParallel, n), RawReason: why}
	}
	order := api.OrderStartFirst
	if gap != nil {
		order = api.OrderStopFirst
	}
	f.RollOut = t.RollOut(job.Type, f.Replace, order)
	if !job.Type.Completes() {
		f.Gap = gap
	}
}

// obstacle explains why the task still has outdated instances when the simulation ends. It returns nil if there are
// none or the scheduler gave no explanation.
func (u *rollingUpdate) obstacle(job *api.Job, task string) *api.Explanation {
	outdated := func(i *instance) bool { return i.Task == task && i.Wanted() && i.Version != job.Version }
	if !slices.ContainsFunc(u.instances[job.Name], outdated) {
		return nil
	}
	for _, p := range u.final.Jobs {
		for i := range p.Explanations {
			if p.Job == job.Name && p.Explanations[i].Task == task {
				return &p.Explanations[i]
			}
		}
	}
	return nil
}
