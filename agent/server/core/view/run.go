package view

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/model"
)

// Run returns the outcome of a job that another has launched.
func Run(snapshot *fsm.Snapshot, j *api.Job) api.Run {
	r := api.Run{Name: j.Name, Status: cmp.Or(j.Run.Result, snapshot.Summary(j.Name).Status),
		SubmittedAt: j.SubmittedAt}
	if d := j.Dispatched; d != nil {
		r.ID, r.Meta = d.ID, d.Meta
	}
	if j.Run.Queued {
		r.Message = wording.QueuedRun(snapshot.Job(j.Parent))
		return r
	}
	if a, ok := Allocation(snapshot, failedOrLatestInstance(snapshot, j.Name)); ok {
		r.Node = a.NodeName
		r.ExitCode = a.ExitCode
		r.StartedAt, r.FinishedAt = a.StartedAt, a.FinishedAt
		if a.Phase != api.PhaseComplete {
			r.Message = a.Message
		}
		if r.Status == api.JobFailed {
			r.Message = cmp.Or(r.Message, a.DesiredReason) // It was cut short.
		}
	}
	if all := snapshot.JobEvaluations(j.Name); len(all) > 0 && !j.Stopped {
		for _, e := range NewestEvaluation(all).Explanations {
			if e.GaveUp || e.NoNodeFits() || r.Message == "" {
				r.Message = strings.Join(wording.Explanation(&e, time.Time{}), "; ")
				r.NotPlaced = r.NotPlaced || reason.Has(e.Note, reason.RunGaveUp, reason.RunNodeRemoved)
			}
		}
	}
	return r
}

// failedOrLatestInstance returns an instance of the job that has failed, or else the latest. It is 0 if there is none.
func failedOrLatestInstance(snapshot *fsm.Snapshot, job string) api.ID {
	var latest model.AllocationRow
	for row := range snapshot.JobRows(job) {
		if row.Phase == api.PhaseFailed {
			return row.ID
		}
		if row.ID > latest.ID {
			latest = row
		}
	}
	return latest.ID
}

// NewestEvaluation returns the latest of some evaluations. There must be at least one.
func NewestEvaluation(all []*api.Evaluation) *api.Evaluation {
	return slices.MaxFunc(all, func(a, b *api.Evaluation) int { return cmp.Compare(a.ID, b.ID) })
}
