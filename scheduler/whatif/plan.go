package whatif

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
	"cube/scheduler"
)

// Plan predicts the effects of registering the given jobs, which must already be canonicalized and validated. The jobs
// are not modified.
//
// Plan runs the scheduler twice. The first pass determines which instances can be updated in place and which must be
// stopped. The second pass treats those stops as complete. It determines where the new instances would be placed and
// which would not fit under any update order. Finally, the update itself is simulated step by step (see rollingUpdate),
// which shows what visitors would notice, and whether it could only wait for itself.
func Plan(s State, jobs []*api.Job, o scheduler.Options) *api.Forecast {
	p := newPlanning(newDraft(s))
	f := &api.Forecast{Index: s.Index()}
	var names []string
	for _, j := range jobs {
		f.Jobs = append(f.Jobs, p.submit(j))
		last := &f.Jobs[len(f.Jobs)-1]
		f.CheckIndex = max(f.CheckIndex, last.ModifyIndex)
		if last.Changed {
			names = append(names, j.Name)
		}
	}
	now := time.Unix(0, o.Now)
	o.MaxPlacements = 0
	o.ReloadAtOnce = true
	first := scheduler.Schedule(p.draft, p.evaluations(names), o)
	for i := range first.Jobs {
		p.classify(&first.Jobs[i])
	}
	second := scheduler.Schedule(p.draft, p.evaluations(names), o)
	for i := range f.Jobs {
		job := &f.Jobs[i]
		at := slices.IndexFunc(second.Jobs, func(j model.JobPlan) bool { return j.Job == job.Name })
		if at < 0 {
			continue
		}
		if j := p.submitted[job.Name]; j.Launches() {
			job.RawMessage = firstRun(j, now)
			continue
		}
		job.Tasks = p.tasks(&second.Jobs[at])
		p.countQueued(p.Job(job.Name), job.Tasks)
		if gone := p.victims[job.Name]; len(gone) > 0 {
			job.RawMessage = scheduler.Preempting(0, gone)
		}
		if second.Jobs[at].Status == api.EvalFailed {
			job.RawMessage = second.Jobs[at].Message
		}
	}
	p.predictUpdates(f, names, o)
	for i := range f.Jobs {
		holdDependents(p.submitted[f.Jobs[i].Name], f.Jobs[i].Tasks)
	}
	return f
}

// firstRun describes when a periodic or parameterized job will first run.
func firstRun(j *api.Job, now time.Time) api.Reason {
	if j.Periodic == nil {
		return reason.DispatchOnly.New(j.Name)
	}
	next, err := j.Periodic.Next(now)
	if err != nil || next.IsZero() {
		return reason.NeverRuns.New()
	}
	return reason.FirstRun.New(j.Periodic.Local(next))
}

// fate is the predicted outcome for a running instance.
type fate uint8

const (
	isKept fate = iota
	isUpdated
	isReplaced
	isStopped
	losesNode
	isPreempted // preempted by a job with a higher priority
)

type planning struct {
	*draft
	fateByJob map[string]map[api.ID]fate // by job name
	victims   map[string][]string        // names of the preempted instances, keyed by the job that preempts them
	submitted map[string]*api.Job        // the jobs as submitted
}

func newPlanning(d *draft) planning {
	return planning{draft: d, fateByJob: map[string]map[api.ID]fate{}, victims: map[string][]string{},
		submitted: map[string]*api.Job{}}
}

// submit registers a new job version in the draft, unless the job is unchanged.
func (p *planning) submit(j *api.Job) api.JobForecast {
	old := p.State.Job(j.Name)
	j = j.KeepCounts(old)
	f := api.JobForecast{Name: j.Name, Version: p.NextVersion(j.Name), Changed: true, Diff: api.DiffJobs(old, j)}
	assumed := *j
	assumed.Unreleased, assumed.Holds = nil, nil // The forecast is for the time after the release steps.
	assumed.Version, assumed.ModifyIndex = f.Version, p.Index()
	reruns := model.Reruns(old, &assumed, p.State.Deployment(j.Name), p.State.Completed)
	if old != nil {
		f.ModifyIndex, f.Starts = old.ModifyIndex, old.Stopped
		unchanged := f.Diff.Kind == api.DiffNone && !old.Stopped && len(reruns) == 0
		if unchanged && !p.retries(old, j) {
			f.Version, f.Changed = old.Version, false
			return f
		}
		dependents := model.DependentRestarts(old, &assumed)
		pending := old.Restarted.Pending(func(api.Renewal) bool { return true })
		assumed.Restarted = pending.With(dependents...).With(reruns...)
	}
	p.jobs[j.Name] = withoutDependencies(&assumed)
	p.submitted[j.Name] = j
	return f
}

// retries reports whether submitting j retries a failed release step or a failed instance of the old version.
func (p *planning) retries(old, j *api.Job) bool {
	return model.RetriesRelease(old, j, p.State.Deployment(j.Name)) ||
		model.RetriesFailure(old, p.State.JobRows(j.Name))
}

// withoutDependencies returns j with its task dependencies removed, as if every task had already started.
func withoutDependencies(j *api.Job) *api.Job {
	if !slices.ContainsFunc(j.Tasks, func(t *api.Task) bool { return len(t.DependsOn) > 0 }) {
		return j
	}
	next := *j
	next.Tasks = slices.Clone(j.Tasks)
	for i, t := range next.Tasks {
		free := *t
		free.DependsOn = nil
		next.Tasks[i] = &free
	}
	return &next
}

// classify records how the update affects each of the job's live instances. Instances that must be stopped are marked
// as ended.
func (p *planning) classify(plan *model.JobPlan) {
	job := p.Job(plan.Job)
	stops, inPlace := map[api.ID]bool{}, map[api.ID]bool{}
	for _, s := range plan.Stops {
		stops[s.Allocation] = true
	}
	for _, id := range plan.InPlace {
		inPlace[id] = true
	}
	for _, x := range plan.Preemptions {
		for row := range p.JobRows(x.Job) {
			if row.ID == x.Allocation && row.Live() {
				row.Desired = api.DesiredStop
				p.end(row, api.PhaseComplete)
				name := model.NameSeenBy(plan.Job, api.InstanceName(row.Job, row.Task, row.Slot))
				p.victims[plan.Job] = append(p.victims[plan.Job], name)
			}
		}
	}
	fates := p.fates(plan.Job)
	rows := slices.Collect(p.JobRows(plan.Job))
	for i, row := range rows {
		if !row.Live() {
			continue
		}
		if row.Desired == api.DesiredStop { // the instance is already stopping
			p.end(row, api.PhaseComplete)
			continue
		}
		task := job.Task(row.Task)
		surplus := task == nil || int64(row.Slot) >= int64(job.Slots(task))
		switch {
		case inPlace[row.ID]:
			fates[row.ID] = isUpdated
			row.Version = job.Version
			p.rows[row.ID] = row
			continue
		case surplus || hasSuccessor(rows[i:]):
			fates[row.ID] = isStopped
		case stops[row.ID] && job.Type.EveryNode():
			// The node may no longer match the task, so assume that the instance won't be replaced. If a replacement is
			// placed, outcome() corrects this prediction.
			fates[row.ID] = isStopped
		case stops[row.ID] || row.Version != job.Version:
			fates[row.ID] = isReplaced
		default:
			fates[row.ID] = isKept
			continue
		}
		row.Desired = api.DesiredStop
		p.end(row, api.PhaseComplete)
	}
}

// fates returns the predicted outcome for each of the job's instances. Callers may modify the map.
func (p *planning) fates(job string) map[api.ID]fate {
	if p.fateByJob[job] == nil {
		p.fateByJob[job] = map[api.ID]fate{}
	}
	return p.fateByJob[job]
}

// hasSuccessor reports whether rows[0] shares its slot with a newer instance that should keep running.
func hasSuccessor(rows []model.AllocationRow) bool {
	for i := 1; i < len(rows) && rows[i].Task == rows[0].Task && rows[i].Slot == rows[0].Slot; i++ {
		if rows[i].Wanted() {
			return true
		}
	}
	return false
}

// tasks returns a forecast for each task, including removed tasks.
func (p *planning) tasks(plan *model.JobPlan) []api.TaskForecast {
	old, job := p.State.Job(plan.Job), p.submitted[plan.Job]
	byName := map[string]*api.TaskForecast{}
	for _, t := range job.Tasks {
		byName[t.Name] = &api.TaskForecast{Task: t.Name, Effect: effect(old, t), Wanted: t.Count,
			Nodes: p.spread(plan.Placements, t.Name)}
	}
	replaced, placed := map[slotOf]bool{}, map[slotOf]bool{}
	for i := range plan.Placements {
		placed[slotOf{plan.Placements[i].Task, plan.Placements[i].Slot}] = true
	}
	for row := range p.JobRows(plan.Job) {
		what, lived := p.fateByJob[plan.Job][row.ID]
		if !lived {
			continue
		}
		f := byName[row.Task]
		if f == nil {
			f = &api.TaskForecast{Task: row.Task, Effect: api.EffectRemove}
			byName[row.Task] = f
		}
		if job.Type.EveryNode() {
			what = outcome(what, placed[slotOf{row.Task, row.Slot}])
		}
		switch what {
		case isKept:
			f.Keep++
		case isUpdated:
			f.InPlace++
		case isStopped:
			f.Stop++
		case isReplaced:
			f.Replace++
			replaced[slotOf{row.Task, row.Slot}] = true
		}
	}
	for i := range plan.Placements {
		if at := (slotOf{plan.Placements[i].Task, plan.Placements[i].Slot}); !replaced[at] {
			byName[at.task].Place++
		}
	}
	for i := range plan.Explanations {
		if f := byName[plan.Explanations[i].Task]; f != nil {
			f.Explanation = &plan.Explanations[i]
		}
	}
	if job.Type.EveryNode() {
		for _, f := range byName {
			f.Wanted = f.Keep + f.InPlace + f.Replace + f.Place
			if f.Explanation != nil {
				f.Wanted += f.Explanation.Wanted - f.Explanation.Placed
			}
		}
	}
	out := make([]api.TaskForecast, 0, len(byName))
	byTask := func(a, b *api.TaskForecast) int { return cmp.Compare(a.Task, b.Task) }
	for _, f := range slices.SortedFunc(maps.Values(byName), byTask) {
		out = append(out, *f)
	}
	return out
}

// countQueued adds the instances of job arrays that neither run nor have completed.
func (p *planning) countQueued(job *api.Job, tasks []api.TaskForecast) {
	for i := range tasks {
		f := &tasks[i]
		if t := job.Task(f.Task); t == nil || t.Parallel == 0 || f.Explanation != nil {
			continue
		}
		left := f.Wanted - f.Keep - f.InPlace - f.Replace - f.Place
		for slot := range uint32(f.Wanted) {
			if p.Completed(job.Name, f.Task, job.Version, slot) {
				left--
			}
		}
		f.Queued = max(0, left)
	}
}

// outcome adjusts an instance's predicted outcome for jobs that run on every node. placed is true if a new instance is
// placed on the node. If the node cannot currently run a new instance, the old version keeps running. If the node no
// longer matches the task, the instance is stopped.
func outcome(what fate, placed bool) fate {
	switch {
	case what == isStopped && placed:
		return isReplaced
	case what == isReplaced && !placed:
		return isKept
	}
	return what
}

type slotOf struct {
	task string
	slot uint32
}

// effect describes how the changes to t affect its running instances.
func effect(old *api.Job, t *api.Task) string {
	if old == nil || old.Stopped || old.Task(t.Name) == nil {
		return api.EffectCreate
	}
	before := old.Task(t.Name)
	switch {
	case !api.SameInstance(before, t):
		return api.EffectDestructive
	case api.SameTask(before, t):
		return api.EffectNone
	}
	return api.EffectInPlace
}

// holdDependents removes the predicted placements for tasks that directly or indirectly depend on a task that cannot be
// placed. This correction is needed because the forecast initially assumes that all dependencies are met.
func holdDependents(job *api.Job, tasks []api.TaskForecast) {
	for i := range tasks {
		f := &tasks[i]
		if f.Place == 0 || f.Replace > 0 || f.Explanation != nil {
			continue
		}
		if why := unplacedDependency(job.Task(f.Task), tasks); why != "" {
			f.Explanation = &api.Explanation{Task: f.Task, Wanted: f.Wanted, Placed: f.Wanted - f.Place,
				Waiting: f.Place, Note: why}
			f.Place, f.Nodes = 0, nil
			holdDependents(job, tasks) // Start over, because an earlier task may depend on this one.
			return
		}
	}
}

// unplacedDependency returns a reason that names a dependency of t that cannot be placed, or "" if there is none.
func unplacedDependency(t *api.Task, tasks []api.TaskForecast) api.Reason {
	for _, d := range t.DependsOn {
		on := tasks[slices.IndexFunc(tasks, func(f api.TaskForecast) bool { return f.Task == d.Task })]
		if x := on.Explanation; x != nil && x.Placed < x.Wanted {
			return reason.Dependency.New(d.Task, d.Condition, on.Wanted-(x.Wanted-x.Placed), on.Wanted, "")
		}
	}
	return ""
}
