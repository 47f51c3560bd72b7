package scheduler

import (
	"slices"

	"cube/api"
	"cube/internal/model"
)

// Diagnose reports whether each node could currently run another instance of the given task. Each node's result
// contains either its score or every filter it failed. Diagnose uses the same filters and scoring as Schedule. The job
// must exist in s and must not be stopped.
func Diagnose(s State, job *api.Job, task string, o Options) api.TaskDiagnosis {
	c := &reconciler{batch: &batch{state: s, options: o, view: newView(s, o), plan: &model.Plan{}}, job: job,
		result: &model.JobPlan{}}
	for row := range s.JobRows(job.Name) {
		c.rows = append(c.rows, row)
	}
	t := job.Task(task)
	c.whole = c.findWholeJob()
	r, slot := c.slotToDiagnose(c.request(job, t))
	r = r.forSlot(slot)
	advice := r.dataAdvice(slot)
	if l := r.awaitedLock(); l != nil {
		r, advice = r.waitingForLock(l)
	}
	r.count(c.rows, nil)
	d := api.TaskDiagnosis{Task: task, Wanted: c.job.CountOf(t), Algorithm: c.algorithmName(),
		Filters: r.filterNames()}
	if job.Type.EveryNode() {
		d.Wanted, d.Algorithm = c.wantedOnNodes(r), ""
	}
	base, spreads := c.base(r), newSpreadTables(r, c.rows)
	score := r.withAffinities(base)
	for node, n := range c.view.nodes {
		nd := api.NodeDiagnosis{ID: n.ID, Name: n.Name, Instances: int(c.view.counts.task[node])}
		if job.Type.EveryNode() && nd.Instances > 0 { // the node does not need a second instance
			nd.Score = &api.Score{}
			d.Nodes = append(d.Nodes, nd)
			continue
		}
		for f := range r.failedFilters(node) {
			nd.Failures = append(nd.Failures, f.failure(n))
		}
		if len(nd.Failures) == 0 {
			own, total, penalty := base(node), score(node), 0.0
			for i := range spreads {
				penalty += spreads[i].cost(spreads[i].of[node])
			}
			nd.Score = &api.Score{Total: total - penalty, Algorithm: own, Affinity: total - own, Spread: -penalty}
		}
		d.Nodes = append(d.Nodes, nd)
	}
	demote(d.Nodes, int(r.nodeOfRemainingInstances()))
	d.Nearest = r.nearest(d.Nodes)
	d.RawAdvice = advice
	r.diagnoseQuota(&d, s.Quota(job.RootNamespace()))
	return d
}

// demote ranks the node that runs all of a service's instances behind the best other node, as placer.next does. The
// user sees the penalty as a spread cost. sole may be -1.
func demote(nodes []api.NodeDiagnosis, sole int) {
	if sole < 0 || nodes[sole].Score == nil {
		return
	}
	var best *api.Score
	for i, n := range nodes {
		if i == sole || n.Score == nil {
			continue
		}
		if best == nil || n.Score.Total > best.Total {
			best = n.Score
		}
	}
	if own := nodes[sole].Score; best != nil && own.Total >= best.Total {
		cost := own.Total - best.Total + 1
		own.Spread -= cost
		own.Total -= cost
	}
}

// slotToDiagnose returns the first slot that is vacant or whose node is down or draining, falling back to slot 0. It
// also returns the slot's request. That is r.before if the slot would be filled with the previous version, or else r.
func (c *reconciler) slotToDiagnose(r *request) (*request, uint32) {
	r.before = c.previousRequest(r)
	for n, rows := range c.bySlot(r.task) {
		in := c.occupants(rows)
		if in.holder == nil {
			if !c.job.Type.EveryNode() && c.emptySlot(r, uint32(n), in).state == slotPrevious {
				return r.before, uint32(n)
			}
			return r, uint32(n)
		}
		if c.down(in.holder) || c.evicting(in.holder) != nil {
			return r, uint32(n)
		}
	}
	return r, 0
}

// nearest returns the index of the node that fails the fewest filters. Ties go to the node with fewer non-numeric
// failures, then to the smallest shortfall. It returns -1 if any node is feasible or there are no nodes.
func (r *request) nearest(nodes []api.NodeDiagnosis) int {
	best, bestRank := -1, [3]float64{}
	for node := range nodes {
		if r.job.Type.EveryNode() && nodes[node].Instances > 0 {
			continue // the node is already running an instance
		}
		if d := r.job.Dispatched; d != nil && d.Node != "" && d.Node != r.view.nodes[node].ID {
			continue
		}
		var failures, nonNumeric, shortfall float64
		for f := range r.failedFilters(node) {
			failures++
			shortfall += f.shortfall()
			if !f.Kind.Numeric() {
				nonNumeric++
			}
		}
		if failures == 0 {
			return -1
		}
		rank := [3]float64{failures, nonNumeric, shortfall}
		if best < 0 || slices.Compare(rank[:], bestRank[:]) < 0 {
			best, bestRank = node, rank
		}
	}
	return best
}

// filterNames returns the names of all filters, in order.
func (r *request) filterNames() []api.Filter {
	var names []api.Filter
	for _, filters := range [2][]filter{r.fixed, r.others} {
		for i := range filters {
			names = append(names, filters[i].Filter)
		}
	}
	names = append(
		names,
		api.Filter{Kind: api.FilterCPU},
		api.Filter{Kind: api.FilterMemory},
		api.Filter{Kind: api.FilterDisk},
	)
	if r.dynamic > 0 {
		names = append(names, api.Filter{Kind: api.FilterDynamicPorts})
	}
	return names
}

func (f *refusal) failure(n *api.Node) api.FilterFailure {
	out := api.FilterFailure{FilterResult: api.FilterResult{Filter: f.Filter, Wanted: f.wanted, Seen: f.seen}}
	switch {
	case f.Kind.Numeric():
		out.Need = f.ask
		out.Least = f.free
		out.Most = f.free
	case f.Kind == api.FilterReady:
		out.Since = n.UnreadySince()
		if n.Status == api.NodeReady {
			out.Seen = n.IneligibleReason() // The reason says who marked the node ineligible and why.
		}
	}
	return out
}
