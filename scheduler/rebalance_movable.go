package scheduler

import (
	"cmp"

	"cube/api"
)

// addJob adds a job's instances to the search. It counts the instances that cannot move, grouped by reason.
func (h *search) addJob(job *api.Job) {
	if job.Stopped {
		return
	}
	var rows []api.AllocationRow
	for row := range h.state.JobRows(job.Name) {
		if row.Wanted() {
			rows = append(rows, row)
		}
	}
	if len(rows) == 0 {
		return // the job has finished or has not started yet
	}
	if why := h.unsettled(job, rows); why != "" {
		h.skipped[why] += len(rows)
		return
	}
	seats := make([]location, len(rows))
	tasks := map[string]*movableTask{}
	for i := range rows {
		seats[i] = location{row: &rows[i], node: rows[i].NodeOrdinal}
		t := job.Task(rows[i].Task)
		if why := h.pinned(t, &rows[i]); why != "" {
			h.skipped[why]++
			continue
		}
		of := tasks[t.Name]
		if of == nil {
			of = &movableTask{job: job, task: t, instances: &seats}
			tasks[t.Name] = of
			h.tasks = append(h.tasks, of)
		}
		of.movable = append(of.movable, i)
		h.out.Examined++
	}
}

// unsettled returns the reason the job cannot be rebalanced, or "" if it can. rows holds the instances that should be
// running.
func (h *search) unsettled(job *api.Job, rows []api.AllocationRow) api.Reason {
	switch {
	case job.Type != api.JobService:
		return api.NewReason(api.ReasonTypeNotMoved, job.Type)
	case cmp.Or(job.Scheduler, h.options.Algorithm) == api.AlgorithmRoundRobin:
		return api.NewReason(api.ReasonRoundRobin)
	}
	if d := h.state.Deployment(job.Name); d != nil && d.Status.Active() {
		return api.NewReason(api.ReasonBeingDeployed)
	}
	wanted := 0
	for _, t := range job.Tasks {
		wanted += t.Count
	}
	for i := range rows {
		if row := &rows[i]; row.Version != job.Version || row.Health != api.HealthHealthy ||
			job.Task(row.Task) == nil || row.NodeOrdinal < 0 {
			return api.NewReason(api.ReasonJobUnsettled)
		}
	}
	if len(rows) != wanted {
		return api.NewReason(api.ReasonJobWrongCount)
	}
	return ""
}

// pinned returns the reason the instance cannot be moved, or "" if it can.
func (h *search) pinned(t *api.Task, row *api.AllocationRow) api.Reason {
	switch {
	case t.Sticky():
		return api.NewReason(api.ReasonStickyDisk)
	case t.Migrate.Order == api.OrderStopFirst:
		return api.NewReason(api.ReasonStopFirst)
	case len(t.Volumes) > 0:
		return api.NewReason(api.ReasonUsesVolumes)
	case len(t.Devices) > 0:
		return api.NewReason(api.ReasonUsesDevices)
	case !h.view.nodes[row.NodeOrdinal].Ready():
		return api.NewReason(api.ReasonNodeUnavailable)
	}
	return ""
}
