package whatif

import (
	"cmp"
	"context"
	"slices"

	"cube/api"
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
			if t.Missing > 0 && out.Missing == 0 {
				slot := m.firstMissing(p, t.Task)
				out.Instance, out.Lacks = api.InstanceName(p.Job, t.Task, slot), nearestFilter(t.Explanation)
				if volume := volumeOnNode(d, d.Job(p.Job), t.Task, slot, out.ID); volume != "" {
					// The closest match is the lost node itself, so its filter would hide the real reason.
					out.Lacks = api.Filter{Kind: api.FilterVolumeData, Name: volume}
				}
			}
			out.Missing += t.Missing
		}
	}
	return out
}

// firstMissing returns the slot of the task's first instance that lost its node and was not replaced.
func (m *simulation) firstMissing(p *api.JobPlan, task string) uint32 {
	placed := map[uint32]bool{}
	for i := range p.Placements {
		if p.Placements[i].Task == task {
			placed[p.Placements[i].Slot] = true
		}
	}
	for row := range m.JobRows(p.Job) {
		if row.Task == task && m.fateByJob[p.Job][row.ID] == losesNode && !placed[row.Slot] {
			return row.Slot
		}
	}
	return 0
}

// volumeOnNode returns the name of a volume that binds the slot to the given node, or "" if there is none.
func volumeOnNode(d *draft, job *api.Job, task string, slot uint32, nodeID string) string {
	t := job.Task(task)
	if t == nil {
		return ""
	}
	for _, volume := range job.BoundVolumes(t) {
		candidates := slices.DeleteFunc(slices.Collect(d.VolumeBindings(job.VolumeOwner(), volume)),
			func(b api.VolumeBinding) bool { return b.Slot != slot })
		if b, ok := job.BindingOf(task, candidates); ok && !b.Shared && b.NodeID == nodeID {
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
	return e.Nearest.Filter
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
