package whatif

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"cube/api"
	"cube/internal/model"
	"cube/scheduler"
)

// affectedEvaluations returns evaluations for all affected jobs, in scheduling order. It also returns the number of
// waiting jobs that were omitted.
func (m *simulation) affectedEvaluations() (out []*api.Evaluation, left int) {
	waiting := m.Waiting(api.EvalPending, math.MaxInt)
	if m.freedCapacity {
		waiting = append(waiting, m.Waiting(api.EvalBlocked, math.MaxInt)...)
	}
	own := map[string]*api.Evaluation{}
	next := api.ID(0)
	for i, e := range waiting {
		if i >= maxWaiting {
			left++
			continue
		}
		out = append(out, e)
		own[e.Job] = e
		next = max(next, e.ID)
	}
	for _, name := range append(m.affectedJobs(), m.changed...) {
		e := &api.Evaluation{ID: next + 1, Job: name, Status: api.EvalPending}
		if j := m.Job(name); j != nil {
			e.Priority = j.Priority
		}
		if old := own[name]; old != nil {
			e.Stop = old.Stop
			out = slices.DeleteFunc(out, func(x *api.Evaluation) bool { return x == old })
		}
		own[name] = e
		out = append(out, e)
		next++
	}
	return out, left
}

// outcomes adds the plan's effect on each job to the simulation result.
func (m *simulation) outcomes(p *model.Plan, out *api.Simulation) {
	for i := range p.Jobs {
		j := m.outcome(&p.Jobs[i])
		for k := range j.Tasks {
			out.Add(&j.Tasks[k].Totals)
		}
		j.Tasks = slices.DeleteFunc(j.Tasks, func(t api.TaskOutcome) bool { return t.Empty() })
		if len(j.Tasks) > 0 || j.RawMessage != "" {
			out.Jobs = append(out.Jobs, j)
		}
	}
	// Jobs with missing instances come first.
	rank := func(j *api.JobOutcome) int {
		if slices.ContainsFunc(j.Tasks, func(t api.TaskOutcome) bool { return t.Missing > 0 }) {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(out.Jobs, func(a, b api.JobOutcome) int {
		return cmp.Or(cmp.Compare(rank(&a), rank(&b)), cmp.Compare(a.Name, b.Name))
	})
}

// taskTotals accumulates the outcome for one task.
type taskTotals struct {
	api.TaskOutcome
	lost, replaced int
	from           map[int]int
	held           map[uint32]bool // slots that currently have an instance
}

func (m *simulation) outcome(p *model.JobPlan) api.JobOutcome {
	tasks := map[string]*taskTotals{}
	task := func(name string) *taskTotals {
		if tasks[name] == nil {
			tasks[name] = &taskTotals{TaskOutcome: api.TaskOutcome{Task: name}, from: map[int]int{},
				held: map[uint32]bool{}}
		}
		return tasks[name]
	}
	fates := m.fateByJob[p.Job]
	for row := range m.JobRows(p.Job) {
		t := task(row.Task)
		what, known := fates[row.ID]
		if known || row.Live() {
			t.held[row.Slot] = true
		}
		switch what {
		case losesNode, isPreempted:
			t.lost++
			t.from[row.NodeOrdinal]++
			if what == isPreempted {
				t.Evicted++
				t.RawPreempted = append(t.RawPreempted, m.preempted[row.ID])
			}
		case isUpdated:
			t.InPlace++
		case isReplaced:
			t.replaced++
		case isStopped:
			t.Stopped++
		}
	}
	for i := range p.Explanations {
		e := &p.Explanations[i]
		task(e.Task).Explanation = e
	}
	for i := range p.Placements {
		task(p.Placements[i].Task).Placed++
	}
	out := api.JobOutcome{Name: p.Job}
	if p.Status == api.EvalFailed {
		out.RawMessage = p.Message
	}
	for _, name := range slices.Sorted(maps.Keys(tasks)) {
		t := tasks[name]
		m.summarize(t, p)
		out.Tasks = append(out.Tasks, t.TaskOutcome)
	}
	return out
}

// alreadyMissing returns how many instances of a task are already missing before the simulated changes.
func (m *simulation) alreadyMissing(t *taskTotals, job string) (n int) {
	old, now := m.State.Job(job), m.Job(job)
	if old == nil || old.Stopped || now == nil {
		return 0
	}
	if old.Type.EveryNode() {
		return m.alreadyMissingOnNodes(t.Task, job)
	}
	before, after := old.Task(t.Task), now.Task(t.Task)
	if before == nil || after == nil {
		return 0
	}
	for slot := range uint32(min(before.Count, after.Count)) {
		if !t.held[slot] && !m.State.Completed(job, t.Task, old.Version, slot) {
			n++
		}
	}
	return n
}

// alreadyMissingOnNodes returns the number of nodes on which a system task already could not be placed before the
// simulated changes. It has to run the scheduler to determine the task's slots.
func (m *simulation) alreadyMissingOnNodes(task, job string) (n int) {
	plan := scheduler.Schedule(m.State, []*api.Evaluation{{ID: 1, Job: job}}, scheduler.Options{})
	for _, p := range plan.Jobs {
		for _, e := range p.Explanations {
			if e.Task == task {
				n += e.Wanted - e.Placed
			}
		}
	}
	return n
}
