package whatif

import (
	"cmp"
	"context"
	"slices"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
	"cube/scheduler"
)

// CheckNodeLoss reports whether the cluster could lose any single node and still run all current instances. The result
// is equivalent to simulating the loss of each node, but most simulations are skipped because the node's instances
// provably fit elsewhere; see scheduler.Headroom. Large or half-empty clusters need no simulations at all.
//
// The simulations argument limits how many nodes are simulated, starting with the fullest. If any nodes are left
// unchecked, the result is "unknown" rather than "yes". The search also stops after finding api.MaxCriticalNodes
// critical nodes, or when ctx is done.
func CheckNodeLoss(ctx context.Context, s State, simulations int, o scheduler.Options) *api.NodeLossCheck {
	base := newDraft(s)
	c := newCensus(s, len(base.nodes))
	out := &api.NodeLossCheck{Tolerated: api.ToleratedYes}
	room := scheduler.NewHeadroom(s)
	var doubtful []int
	for node := range base.nodes {
		if len(c.on[node]) == 0 {
			continue
		}
		out.Nodes++
		if ctx.Err() == nil && c.provablyFits(room, node) {
			out.Checked++
		} else {
			doubtful = append(doubtful, node)
		}
	}
	out.WorstLoss = worstLoss(base, c)
	slices.SortStableFunc(doubtful, func(a, b int) int {
		x, _ := (&api.Fill{Held: base.held[a], Total: c.capacity}).Fullest()
		y, _ := (&api.Fill{Held: base.held[b], Total: c.capacity}).Fullest()
		return cmp.Compare(y, x)
	})
	o.MaxPlacements, o.Cache = 0, &scheduler.Cache{}
	for _, node := range doubtful[:min(len(doubtful), simulations)] {
		if out.Failing == api.MaxCriticalNodes || ctx.Err() != nil {
			break
		}
		out.Checked++
		if l := simulateLoss(base.fork(), node, o); l.Missing > 0 {
			out.Failing++
			out.Critical = append(out.Critical, l)
		}
	}
	slices.SortStableFunc(out.Critical, func(a, b api.NodeLoss) int {
		return cmp.Or(cmp.Compare(b.Missing, a.Missing), cmp.Compare(a.Name, b.Name))
	})
	switch {
	case out.Failing > 0:
		out.Tolerated = api.ToleratedNo
	case out.Checked < out.Nodes:
		out.Tolerated = api.ToleratedUnknown
	}
	return out
}

// simulateLoss simulates the loss of the given node. The result's Missing field is 0 if all instances can be placed on
// other nodes.
func simulateLoss(d *draft, node int, o scheduler.Options) api.NodeLoss {
	m := newSimulation(d)
	out := api.NodeLoss{ID: d.nodes[node].ID, Name: d.nodes[node].Name}
	if err := m.lose(out.ID, "down", goesDown); err != nil {
		return out // unreachable: the node is known to exist in the draft
	}
	plan := scheduler.Schedule(d, m.evaluations(m.affectedJobs()), o)
	for i := range plan.Jobs {
		p := &plan.Jobs[i]
		for _, t := range m.outcome(p).Tasks {
			if t.Missing == 0 {
				continue
			}
			slot := m.firstMissing(p, t.Task)
			// The closest match of a tied instance is the lost node itself, so its filter would hide the real reason.
			lacks := cmp.Or(tieOf(d, d.Job(p.Job), t.Task, slot, out.ID), nearestFilter(t.Explanation))
			out.Missing += t.Missing
			out.Causes = addCause(out.Causes,
				api.LossCause{Missing: t.Missing, Instance: api.InstanceName(p.Job, t.Task, slot), Lacks: lacks})
		}
	}
	if len(out.Causes) > 0 {
		out.Instance = out.Causes[0].Instance
		out.Lacks = out.Causes[0].Lacks
	}
	return out
}

// addCause keeps the order of api.NodeLoss.Causes.
func addCause(all []api.LossCause, c api.LossCause) []api.LossCause {
	if i := slices.IndexFunc(all, func(o api.LossCause) bool { return o.Lacks.Kind == c.Lacks.Kind }); i >= 0 {
		all[i].Missing += c.Missing
		return all
	}
	firstWaiting := slices.IndexFunc(all, func(o api.LossCause) bool { return !o.NeedsNode() })
	if c.NeedsNode() && firstWaiting >= 0 {
		return slices.Insert(all, firstWaiting, c)
	}
	return append(all, c)
}

// tieOf returns the data that keeps a slot on the given node, or the zero value. If the job's tasks run together, the
// data of each one counts.
func tieOf(d *draft, job *api.Job, task string, slot uint32, nodeID string) (tie api.Filter) {
	for _, t := range job.Tasks {
		if t.Name != task && !job.Together {
			continue
		}
		if volume := volumeOnNode(d, job, t, slot, nodeID); volume != "" {
			return api.Filter{Kind: api.FilterVolumeData, Name: volume}
		}
		if len(d.HostBindings(job, t, slot)) > 0 {
			tie.Kind = api.FilterHostPath
		}
	}
	return tie
}

// firstMissing returns the slot of the task's first instance that lost its node and was not replaced.
func (m *simulation) firstMissing(p *model.JobPlan, task string) uint32 {
	placed := map[uint32]bool{}
	for i := range p.Placements {
		if p.Placements[i].Task == task {
			placed[p.Placements[i].Slot] = true
		}
	}
	for row := range m.JobRows(p.Job) {
		if row.Task != task || placed[row.Slot] {
			continue
		}
		if m.fateByJob[p.Job][row.ID] == losesNode {
			return row.Slot
		}
	}
	return 0
}

// volumeOnNode returns the name of a volume that binds the slot to the given node, or "" if there is none.
func volumeOnNode(d *draft, job *api.Job, t *api.Task, slot uint32, nodeID string) string {
	for _, volume := range job.BoundVolumes(t.ForSlot(slot)) {
		candidates := slices.DeleteFunc(slices.Collect(d.VolumeBindings(job.VolumeOwner(), volume)),
			func(b api.VolumeBinding) bool { return b.Slot != slot })
		if b, ok := job.BindingOf(t.Name, candidates); ok && b.NodeID == nodeID {
			return volume
		}
	}
	return ""
}

// nearestFilter returns the filter that rejected the closest-matching node.
func nearestFilter(e *api.Explanation) api.Filter {
	if e == nil || e.Nearest == nil {
		return api.Filter{}
	}
	if e.Nearest.Kind == api.FilterTogether { // What counts is why the node can't run the whole job.
		return cmp.Or(filterIn(e.Nearest.Seen), e.Nearest.Filter)
	}
	return e.Nearest.Filter
}

// filterIn returns the filter that a reason names, or the zero value.
func filterIn(why api.Reason) api.Filter {
	for _, p := range reason.Parts(why) {
		switch {
		case p.Is(reason.TogetherTask):
			return filterIn(api.Reason(p.Args[1]))
		case p.Is(reason.Unplaced):
			return api.Filter{Kind: api.FilterKind(p.Args[0]), Name: p.Args[1]}
		}
	}
	return api.Filter{}
}

// worstLoss returns the node whose loss would leave the least free capacity on the other nodes.
func worstLoss(d *draft, c *census) *api.WorstLoss {
	var held api.Resources
	for i, n := range d.nodes {
		if n.Ready() {
			held = held.Add(d.held[i])
		}
	}
	var out *api.WorstLoss
	for i, n := range d.nodes {
		if len(c.on[i]) == 0 {
			continue
		}
		rest := api.Fill{Held: held, Total: c.capacity}
		if n.Ready() {
			rest.Total = rest.Total.Sub(n.Resources)
		} else {
			rest.Held = rest.Held.Add(d.held[i])
		}
		if percent, resource := rest.Fullest(); out == nil || percent > out.Percent {
			out = &api.WorstLoss{ID: n.ID, Name: n.Name, Percent: percent, Resource: resource}
		}
	}
	return out
}

// census counts instances per node and vacant slots per task.
type census struct {
	tasks []taskCount
	// For each node, this slice lists the task index of every instance on that node.
	on       [][]int32
	capacity api.Resources
	updating map[string]bool // jobs with changes in progress, which need a full simulation
	byJob    map[string][]int32
}

// taskCount holds the slot counts for a task with live instances.
type taskCount struct {
	job  *api.Job
	task *api.Task
	held []uint64 // bitmap of the slots with an instance that should keep running
	live int      // number of slots set in the bitmap
	done int      // number of completed slots
}

// markSlot marks the slot as occupied and reports whether it was already marked.
func (m *taskCount) markSlot(slot uint32) bool {
	word, bit := &m.held[slot/64], uint64(1)<<(slot%64)
	if *word&bit != 0 {
		return true
	}
	*word |= bit
	m.live++
	return false
}

func (m *taskCount) countCompleted(s State) {
	if !m.job.MayComplete(m.task) {
		return
	}
	for slot := range uint32(m.job.CountOf(m.task)) {
		if s.Completed(m.job.Name, m.task.Name, m.job.Version, slot) {
			m.done++
		}
	}
}

func newCensus(s State, nodes int) *census {
	c := &census{on: make([][]int32, nodes), updating: map[string]bool{}, byJob: map[string][]int32{}}
	type key struct{ job, task string }
	places := map[key]int32{}
	// place returns the task's index in c.tasks, or -1 if the task's instances don't need another node.
	place := func(job, task string) int32 {
		k := key{job, task}
		at, known := places[k]
		if known {
			return at
		}
		at = -1
		j := s.Job(job)
		active := j != nil && !j.Stopped
		if active && !j.Type.EveryNode() && j.Task(task) != nil {
			at = int32(len(c.tasks))
			t := j.Task(task)
			c.tasks = append(c.tasks, taskCount{job: j, task: t, held: make([]uint64, j.CountOf(t)/64+1)})
			c.byJob[job] = append(c.byJob[job], at)
		}
		places[k] = at
		return at
	}
	for row := range s.Rows() {
		if !row.Live() {
			continue
		}
		at := place(row.Job, row.Task)
		if at < 0 || row.Desired != api.DesiredRun {
			continue
		}
		// After a scale-down, extra instances remain until the scheduler stops them.
		surplus := int64(row.Slot) >= int64(c.tasks[at].job.CountOf(c.tasks[at].task))
		slotTaken := false
		if !surplus {
			slotTaken = c.tasks[at].markSlot(row.Slot)
		}
		if surplus || slotTaken || row.Version != c.tasks[at].job.Version {
			c.updating[row.Job] = true // an update may be in progress
		}
		if row.NodeOrdinal >= 0 {
			c.on[row.NodeOrdinal] = append(c.on[row.NodeOrdinal], at)
		}
	}
	for job := range c.byJob { // Map iteration order does not affect the result.
		j := s.Job(job)
		for _, t := range j.Tasks {
			at := place(job, t.Name)
			c.tasks[at].countCompleted(s)
		}
	}
	for n := range s.Nodes() {
		if n.Ready() {
			c.capacity = c.capacity.Add(n.Resources)
		}
	}
	return c
}

// provablyFits reports whether all instances on the node are guaranteed to fit elsewhere. It also accounts for any
// instances that the affected jobs are already missing.
func (c *census) provablyFits(room *scheduler.Headroom, node int) bool {
	lost := map[int32]int{}
	var jobs []string
	for _, at := range c.on[node] {
		job := c.tasks[at].job.Name
		if c.updating[job] || c.tasks[at].job.Together {
			return false
		}
		if !slices.Contains(jobs, job) {
			jobs = append(jobs, job)
		}
		lost[at]++
	}
	var wants []scheduler.Demand
	for _, job := range jobs {
		for _, at := range c.byJob[job] {
			m := &c.tasks[at]
			vacant := max(0, m.job.CountOf(m.task)-m.live-m.done)
			if n := lost[at]; n+vacant > 0 {
				wants = append(wants, scheduler.Demand{Job: m.job, Task: m.task, Count: n, Others: vacant})
			}
		}
	}
	return room.Suffices(wants, node)
}
