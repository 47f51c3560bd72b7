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
	"cube/scheduler/preempt"
)

const (
	// maxWaiting is the maximum number of waiting jobs in a simulation. It is the same as the leader's batch size.
	maxWaiting = 1000
	// maxListed is the maximum number of nodes to list in the result. The fullest nodes are listed first.
	maxListed = 5
	// maxPreemptRounds limits cascading preemptions. A preempted instance can preempt others in turn, but the priority
	// drops by at least preempt.Gap in each round.
	maxPreemptRounds = api.MaxPriority / preempt.Gap
)

// Step is one hypothetical change in a simulation. Exactly one of its first four fields must be set.
type Step struct {
	Down, Drain string // ID of the node to take down or drain
	// Run lists jobs to register together. They must be canonicalized and valid. Simulate does not modify them.
	Run   []*api.Job
	Scale *api.ScaleAssumption
	// FailsOver has the jobs whose volumes the leader would recover from the node that is Down.
	FailsOver []string
}

// Simulate predicts the effect of the steps on the cluster. It returns an error if a step is impossible, such as
// scaling a job that does not exist.
//
// Like Plan, Simulate runs the scheduler twice. The first pass includes only changed jobs. The second pass assumes that
// every instance due for replacement has stopped. That pass also includes jobs that lose instances, jobs with pending
// evaluations and, if any capacity is freed, jobs blocked on resources.
func Simulate(s State, steps []Step, o scheduler.Options) (*api.Simulation, error) {
	d := newDraft(s)
	if slices.ContainsFunc(steps, func(s Step) bool { return len(s.FailsOver) > 0 }) {
		d.recover(func(node, job string) bool {
			frees := func(s Step) bool { return s.Down == node && slices.Contains(s.FailsOver, job) }
			return slices.ContainsFunc(steps, frees)
		})
	}
	m := newSimulation(d)
	before := slices.Clone(m.held)
	for i := range steps {
		if err := m.apply(&steps[i]); err != nil {
			return nil, err
		}
	}
	m.promoteStandbys()
	o.MaxPlacements, o.Cache = 0, &scheduler.Cache{}
	o.ReloadAtOnce = true
	first := scheduler.Schedule(m.draft, m.evaluations(m.changed), o)
	m.applyPreemptions(first)
	for i := range first.Jobs {
		m.classify(&first.Jobs[i])
	}
	out := &api.Simulation{Index: s.Index()}
	var second *model.Plan
	for range maxPreemptRounds {
		var evaluations []*api.Evaluation
		evaluations, out.Skipped = m.affectedEvaluations()
		second = scheduler.Schedule(m.draft, evaluations, o)
		if !m.applyPreemptions(second) {
			break
		}
	}
	m.outcomes(second, out)
	m.fill(second, before, out)
	return out, nil
}

// simulation tracks the effects of the hypothetical changes in a draft.
type simulation struct {
	planning
	gone      map[int]string        // why each node is out of service, by ordinal
	changed   []string              // names of changed jobs
	leave     map[int]int           // number of displaced instances, by node ordinal
	preempted map[api.ID]api.Reason // preemption reason for each instance
	lost      []model.AllocationRow // instances on the nodes that are down
}

func newSimulation(d *draft) *simulation {
	return &simulation{planning: newPlanning(d), gone: map[int]string{}, leave: map[int]int{},
		preempted: map[api.ID]api.Reason{}}
}

func (m *simulation) apply(s *Step) error {
	switch {
	case s.Down != "":
		return m.lose(s.Down, "down", goesDown)
	case s.Drain != "":
		return m.lose(s.Drain, "drained", func(n *api.Node) {
			n.Ineligible = true
			n.EligibilityBy = ""
			n.EligibilityReason = ""
		})
	case s.Scale != nil:
		return m.scale(s.Scale)
	}
	for _, j := range s.Run {
		delete(m.jobs, j.Name) // The submitted job overrides any changes that earlier steps made to it.
		if m.submit(j).Changed {
			m.change(j.Name)
		}
	}
	return nil
}

// summarize computes a task's result from its counts. A task's instances are interchangeable, so it does not matter
// which ones are placed.
func (m *simulation) summarize(t *taskTotals, p *model.JobPlan) {
	unplaced := 0
	if e := t.Explanation; e != nil {
		unplaced = e.Wanted - e.Placed
	}
	if p.Status == api.EvalFailed {
		unplaced = t.lost + t.replaced
	}
	placed := t.Placed
	t.Moved = min(t.lost, placed)
	t.Replaced = min(t.replaced, placed-t.Moved)
	t.Placed = placed - t.Moved - t.Replaced
	if unplaced > 0 {
		t.Waiting = min(unplaced, m.alreadyMissing(t, p.Job))
	}
	t.Missing = unplaced - t.Waiting
	t.Stopped += max(0, t.lost-t.Moved-t.Missing) // system job instances are stopped, not moved
	if t.Missing == 0 {
		t.Explanation = nil
	}
	t.RawPreempted = t.RawPreempted[:min(len(t.RawPreempted), maxListed)]
	t.From, t.To = m.counted(t.from), m.spread(p.Placements, t.Task)
}

// applyPreemptions removes the instances preempted by p and reports whether there were any. The next scheduler pass
// uses the freed resources and reschedules the preempted instances on other nodes if they fit.
func (m *simulation) applyPreemptions(p *model.Plan) (found bool) {
	for i := range p.Jobs {
		for _, x := range p.Jobs[i].Preemptions {
			for row := range m.JobRows(x.Job) {
				if row.ID != x.Allocation || !row.Live() {
					continue
				}
				row.Desired = api.DesiredStop
				m.end(row, api.PhaseComplete)
				m.fates(x.Job)[row.ID] = isPreempted
				m.preempted[row.ID] = reason.About.New(reason.FromText(api.InstanceName(row.Job, row.Task, row.Slot)),
					x.Reason)
				m.leave[row.NodeOrdinal]++
				found = true
			}
		}
	}
	return found
}

// fill adds each node's predicted resource usage to the simulation result.
func (m *simulation) fill(p *model.Plan, before []api.Resources, out *api.Simulation) {
	arrive := map[int]int{}
	after := slices.Clone(m.held)
	for i := range p.Jobs {
		for k := range p.Jobs[i].Placements {
			placement := &p.Jobs[i].Placements[k]
			if node, ok := m.ordinal(placement.Node); ok {
				after[node] = after[node].Add(placement.Held)
				arrive[node]++
			}
		}
	}
	var nodes []api.NodeOutcome
	i := 0
	for old := range m.State.Nodes() {
		n := m.nodes[i]
		if old.Ready() {
			out.Before.Held, out.Before.Total = out.Before.Held.Add(before[i]), out.Before.Total.Add(old.Resources)
		}
		if n.Ready() {
			out.After.Held, out.After.Total = out.After.Held.Add(after[i]), out.After.Total.Add(n.Resources)
		}
		if n.Ready() || m.gone[i] != "" {
			nodes = append(nodes, api.NodeOutcome{ID: n.ID, Name: n.Name, Gone: m.gone[i], Leave: m.leave[i],
				Arrive: arrive[i],
				Before: api.Fill{Held: before[i], Total: n.Resources},
				After:  api.Fill{Held: after[i], Total: n.Resources}})
		}
		i++
	}
	slices.SortStableFunc(nodes, func(a, b api.NodeOutcome) int {
		x, _ := a.After.Fullest()
		y, _ := b.After.Fullest()
		// Nodes that are out of service come first, then the fullest ones.
		goneFirst := cmp.Compare(min(len(b.Gone), 1), min(len(a.Gone), 1))
		return cmp.Or(goneFirst, cmp.Compare(y, x))
	})
	out.Nodes = nodes[:min(len(nodes), len(m.gone)+maxListed)]
	out.Destinations = destinations(nodes)
}

// destinations returns the nodes that receive the most instances.
func destinations(nodes []api.NodeOutcome) []api.NodeOutcome {
	var out []api.NodeOutcome
	for i := range nodes {
		if nodes[i].Arrive > 0 {
			out = append(out, nodes[i])
		}
	}
	slices.SortStableFunc(out, func(a, b api.NodeOutcome) int { return cmp.Compare(b.Arrive, a.Arrive) })
	return out[:min(len(out), api.MaxDestinations)]
}

// lose takes a node out of service. Its instances must be rescheduled unless they were already stopping.
func (m *simulation) lose(id, how string, change func(*api.Node)) error {
	node, ok := m.ordinal(id)
	if !ok {
		return api.Errorf(api.CodeNotFound, "node %.80s not found", id)
	}
	assumed := *m.nodes[node] // Modify a copy of the node, because the view detects changes by comparing pointers.
	change(&assumed)
	m.nodes[node], m.gone[node] = &assumed, how
	for row := range m.NodeRows(id) {
		if !row.Live() {
			continue
		}
		isStandby := m.Job(row.Job).StandbyRun() != nil // Its primary goes on without it.
		if row.Desired == api.DesiredRun && !isStandby {
			m.fates(row.Job)[row.ID] = losesNode
			m.leave[node]++
		}
		if how == "down" {
			m.lost = append(m.lost, row)
			m.end(row, api.PhaseLost)
			continue
		}
		row.Desired = api.DesiredStop
		m.end(row, api.PhaseComplete)
	}
	return nil
}

// goesDown marks the node as down since long ago, so that the simulation shows the final state, after all delays.
func goesDown(n *api.Node) { n.Status, n.StatusAt = api.NodeDown, time.Time{} }

// affectedJobs returns the sorted names of the jobs that would lose instances.
func (m *simulation) affectedJobs() []string { return slices.Sorted(maps.Keys(m.fateByJob)) }

func (m *simulation) scale(s *api.ScaleAssumption) error {
	old := m.Job(s.Job)
	if old == nil {
		return api.Errorf(api.CodeNotFound, "job %.80q not found", s.Job)
	}
	place, err := old.CheckScale(s.Task, s.Count)
	if err != nil {
		return err
	}
	m.jobs[s.Job] = withoutDependencies(old.WithCount(place, s.Count))
	m.change(s.Job)
	return nil
}

func (m *simulation) change(job string) {
	if !slices.Contains(m.changed, job) {
		m.changed = append(m.changed, job)
	}
}
