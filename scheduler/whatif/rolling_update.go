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
// side by side. It assumes that every new instance becomes healthy, and that canaries are promoted.
type rollingUpdate struct {
	*future
	placed map[string][]model.Placement // by job
	// gaps records the downtime that each task incurs because of insufficient capacity.
	gaps map[taskOf]*api.Gap
	// final is the plan computed after the update stopped making progress. It is nil if the simulation was cut short.
	final *model.Plan
}

type taskOf struct{ job, task string }

// predictUpdates simulates the rolling updates for the named jobs and adds the results to f.
func (p *planning) predictUpdates(f *api.Forecast, names []string, o scheduler.Options) {
	var u *rollingUpdate
	for i := range f.Jobs {
		for k := range f.Jobs[i].Tasks {
			task := &f.Jobs[i].Tasks[k]
			if task.Replace == 0 {
				continue
			}
			if u == nil {
				u = p.newRollingUpdate(names, time.Unix(0, o.Now))
				u.run(names, o)
			}
			u.describe(u.Job(f.Jobs[i].Name), task)
		}
	}
}

func (p *planning) newRollingUpdate(names []string, now time.Time) *rollingUpdate {
	u := &rollingUpdate{future: newFuture(p.State, now), placed: map[string][]model.Placement{},
		gaps: map[taskOf]*api.Gap{}}
	for _, name := range names {
		job := *p.Job(name)
		job.Tasks = p.submitted[name].Tasks // Restore the task dependencies, since they affect the order of the update.
		job.SubmittedAt = now
		u.submit(&job)
	}
	return u
}

func (u *rollingUpdate) run(names []string, o scheduler.Options) {
	o.Cache = &scheduler.Cache{}
	for work := 0; work < maxUpdateWork; work += len(u.nodes) {
		plan := scheduler.Schedule(u.future, u.evaluations(names), o)
		for i := range plan.Jobs {
			p := &plan.Jobs[i]
			u.noteGaps(p)
			u.placed[p.Job] = append(u.placed[p.Job], p.Placements...)
			u.apply(p)
			work += 1 + len(u.instances[p.Job])
		}
		changed := u.advance(names)
		if !changed && plan.Empty() {
			u.final = plan
			return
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
