package scheduling

import (
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/lib/backoff"
	"cube/internal/model"
)

const (
	// retryInterval is how long the scheduler waits before retrying a job that hasn't changed since its last plan.
	retryInterval = time.Second
	// rejectionsBeforeBackoff is the number of consecutive rejected plans after which the scheduler backs off, up to
	// maxBackoff. Repeated rejections mean that the scheduler and the state machine disagree, so retrying quickly won't
	// help.
	rejectionsBeforeBackoff = 3
	maxBackoff              = 30 * time.Second
)

// pacer throttles scheduling retries for jobs that haven't changed. It is not safe for concurrent use.
type pacer struct{ jobs map[string]attempt }

// attempt records the last scheduling attempt that made no progress on a job.
type attempt struct {
	at    time.Time
	index uint64 // state index after the plan was applied
}

// admit returns the evaluations that can be processed now, and the time at which the earliest deferred evaluation is
// due (zero if none were deferred).
func (p *pacer) admit(evaluations []*api.Evaluation, now time.Time) (admitted []*api.Evaluation, next time.Time) {
	for _, e := range evaluations {
		last, tried := p.jobs[e.Job]
		due := last.at.Add(retryDelay(e.Rejections))
		firstAttempt := !tried || e.ModifyIndex > last.index
		if firstAttempt || !now.Before(due) {
			admitted = append(admitted, e)
			continue
		}
		next = api.Earliest(next, due)
	}
	return admitted, next
}

// planned records the jobs on which a plan made no progress, so that their next attempt is delayed.
func (p *pacer) planned(plan *model.Plan, after *fsm.Snapshot, now time.Time) {
	if p.jobs == nil {
		p.jobs = make(map[string]attempt)
	}
	for i := range plan.Jobs {
		j := &plan.Jobs[i]
		e := after.Evaluation(j.Evaluation)
		if e == nil || e.Status != api.EvalPending {
			delete(p.jobs, j.Job)
			continue
		}
		hasChanges := len(j.Placements)+len(j.Stops)+len(j.InPlace)+len(j.Preemptions) > 0
		if hasChanges && e.Rejections == 0 { // The plan made progress.
			delete(p.jobs, j.Job)
			continue
		}
		p.jobs[j.Job] = attempt{now, after.Index()}
	}
}

// retryDelay returns the minimum delay between scheduling attempts for a job whose last n plans were rejected.
func retryDelay(n int) time.Duration {
	return backoff.Delay(retryInterval, maxBackoff, n-rejectionsBeforeBackoff)
}
