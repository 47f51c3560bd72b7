package scheduler

import (
	"slices"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// quotaOf returns a namespace's quota. The usage accounts for the jobs already processed in this batch.
func (b *batch) quotaOf(namespace api.Root) api.QuotaStatus {
	if q, ok := b.quotas[namespace]; ok {
		return q
	}
	return b.state.Quota(namespace)
}

// withinQuota reports whether the quota allows a new instance in the slot right now.
func (c *reconciler) withinQuota(r *request, s *slot) bool {
	if !c.quota.Limited() {
		return true
	}
	ask, old := r.task.Reserved(), s.last
	if c.quota.Fits(ask) {
		return true
	}
	if old == nil || old.NodeOrdinal < 0 {
		return false
	}
	// An instance that only moves may exceed the quota until the original has stopped.
	return old.IsMovedBy(r.job.Version, ask, c.view.nodes[old.NodeOrdinal])
}

// quotaAllowsMove reports whether the quota allows a drain to replace the slot's instance using the given update order.
func (c *reconciler) quotaAllowsMove(r *request, s *slot, order string) bool {
	switch {
	case s.isUpdating(): // At this step, the drain only stops the canary and places nothing.
		return true
	case order == api.OrderStopFirst:
		freed := quotaWithout(c.quota, s.last)
		return freed.Fits(r.task.Reserved())
	}
	return c.withinQuota(r, s)
}

// quotaAfterStops returns the projected quota usage after the task's stopping instances have been replaced.
func (c *reconciler) quotaAfterStops(r *request, slots []slot) api.QuotaStatus {
	q := c.quota
	for i := 0; q.Limited() && i < len(slots); i++ {
		if s := &slots[i]; s.state == slotStopping {
			q.Used = q.Used.AddInstances(-1, s.last.Held).AddInstances(1, r.task.Reserved())
		}
	}
	return q
}

// quotaWithout returns q with the given instance's usage subtracted.
func quotaWithout(q api.QuotaStatus, old *model.AllocationRow) api.QuotaStatus {
	q.Used = q.Used.AddInstances(-1, old.Held)
	return q
}

// quotaFailure describes why q does not allow another instance.
func (r *request) quotaFailure(q api.QuotaStatus) api.FilterResult {
	return api.FilterResult{Filter: api.Filter{Kind: api.FilterQuota, Name: string(r.job.RootNamespace())},
		Seen: q.Shortfall(r.task.Reserved())}
}

// explainQuota records in e that q does not allow another instance.
func (r *request) explainQuota(e *api.Explanation, q api.QuotaStatus) {
	e.Nodes = len(r.view.nodes)
	e.Filters = []api.FilterCount{{FilterResult: r.quotaFailure(q), Nodes: e.Nodes}}
	e.Note = reason.Join(e.Note, reason.RaiseQuota.New(string(r.job.RootNamespace())))
}

// diagnoseQuota adds the quota to d as a filter, if the namespace has one.
func (r *request) diagnoseQuota(d *api.TaskDiagnosis, q api.QuotaStatus) {
	if !q.Limited() {
		return
	}
	failure := api.FilterFailure{FilterResult: r.quotaFailure(q)}
	d.Filters = append(d.Filters, failure.Filter)
	if failure.Seen == "" {
		return
	}
	for i := range d.Nodes {
		if n := &d.Nodes[i]; !r.job.Type.EveryNode() || n.Instances == 0 {
			n.Failures, n.Score = append(n.Failures, failure), nil
		}
	}
	d.RawAdvice = reason.Join(d.RawAdvice, reason.RaiseQuota.New(string(r.job.RootNamespace())))
}

// reclaimQuota is like reclaimRoom, but frees quota instead of resources on a node.
func (c *reconciler) reclaimQuota(r *request) {
	holders := c.optionalHolders(r)
	if len(holders) == 0 || slices.ContainsFunc(c.job.Tasks, c.freesRoomSoon) {
		return
	}
	var rows []*model.AllocationRow
	for node := range c.view.nodes {
		rows = append(rows, holders[node]...)
	}
	q := c.quota
	for n, row := range rows {
		q = quotaWithout(q, row)
		if q.Fits(r.task.Reserved()) {
			c.stopEarly(r, rows[:n+1])
			return
		}
	}
}

// quotaFreedAt returns, for each job that is subject to a quota, the log index at which one of its slots was last
// vacated. Jobs with a vacated slot are processed first. Otherwise, a waiting job could take the quota that another job
// has temporarily freed during a stop-first update.
func quotaFreedAt(s State, evaluations []*api.Evaluation) (freed map[string]uint64) {
	for _, e := range evaluations {
		if q := s.Quota(api.RootNamespaceOf(e.Job)); q.Limited() && len(evaluations) > 1 {
			set(&freed, e.Job, lastVacated(s, e.Job))
		}
	}
	return freed
}

func lastVacated(s State, name string) (index uint64) {
	job := s.Job(name)
	if job == nil {
		return 0
	}
	for row := range s.JobRows(name) {
		completed := row.Phase == api.PhaseComplete && row.Desired == api.DesiredRun
		if row.Live() || completed {
			continue
		}
		if t := job.Task(row.Task); t != nil && int(row.Slot) < job.Slots(t) {
			index = max(index, row.ModifyIndex)
		}
	}
	return index
}
