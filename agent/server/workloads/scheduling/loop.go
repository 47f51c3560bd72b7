package scheduling

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"cube/agent/server/core/loop"
	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/model"
	"cube/scheduler"
)

const (
	// batchEvaluations and batchChanges limit the size of a single plan. Every plan scans all nodes, so batches must be
	// large enough to amortize that cost but small enough that small jobs don't get stuck behind large ones.
	batchEvaluations = 1000
	batchChanges     = 16_000
)

// Loop turns pending evaluations into committed plans, one plan at a time.
type Loop struct {
	loop.State
	// Begin appends a plan to the log. Entries are committed in call order. The returned function blocks until the
	// entry is applied.
	Begin func(*model.Plan) (wait func() (fsm.Result, error))
	// Options returns the scheduler options, which include the cluster configuration and measured node load.
	Options       func(now time.Time) scheduler.Options
	RecordMetrics func(took time.Duration, placed, rejected int) // RecordMetrics is called after each plan.

	overtook bool // The last plan was for urgent evaluations. The next one is for all, so that none starves.
	pacer    pacer
	memory   scheduler.Cache // Lookups are cached here so that later plans can reuse them.
}

// Run runs the loop until ctx is canceled or a plan can't be committed.
func (s *Loop) Run(ctx context.Context) error { return loop.Run(ctx, s.Now, s.pass) }

func (s *Loop) pass(now time.Time) (loop.Wakeup, error) {
	wake := loop.Wakeup{Changes: [4]<-chan struct{}{s.Watch(fsm.TableRunnable)}}
	snapshot := s.Machine.Snapshot()
	runnable := nextBatch(snapshot, now, batchEvaluations+len(s.pacer.jobs))
	var admitted []*api.Evaluation
	admitted, wake.At = s.pacer.admit(runnable, now)
	var first []*api.Evaluation
	if !s.overtook {
		first, _ = s.pacer.admit(urgentBatch(snapshot, admitted), now)
	}
	s.overtook = len(first) > 0
	if s.overtook {
		admitted = first
	}
	if len(admitted) > 0 {
		return loop.Wakeup{At: now}, s.plan(snapshot, admitted, now)
	}
	if alarm := snapshot.NextWake(); alarm > now.UnixNano() {
		wake.At = api.Earliest(wake.At, time.Unix(0, alarm))
	}
	return wake, nil
}

// nextBatch returns the evaluations for the next plan. It takes up to size from the front of the queue. One namespace
// with many jobs could fill all of those places, so each namespace may top up its part to a tenth of size. Only
// evaluations with the lowest priority in the batch are added.
func nextBatch(snapshot *fsm.Snapshot, now time.Time, size int) []*api.Evaluation {
	first := snapshot.RunnableAt(now.UnixNano(), size)
	if len(first) < size || len(snapshot.Namespaces()) == 1 {
		return first
	}
	batch, counts := first, map[api.Root]int{}
	for _, e := range first {
		counts[api.RootNamespaceOf(e.Job)]++
	}
	for _, e := range snapshot.RunnableAt(now.UnixNano(), 0) {
		namespace := api.RootNamespaceOf(e.Job)
		if e.Priority != first[size-1].Priority {
			continue
		}
		if counts[namespace] < size/10 && !slices.Contains(first, e) {
			batch = append(batch, e)
			counts[namespace]++
		}
	}
	return batch
}

// urgentBatch returns the evaluations that get a plan of their own before batch, from anywhere in the queue. It returns
// none if batch is so small that they lose no time in it.
func urgentBatch(snapshot *fsm.Snapshot, batch []*api.Evaluation) []*api.Evaluation {
	var work, priority int
	contended := false
	for _, e := range batch {
		priority = max(priority, e.Priority)
		contended = contended || e.Status == api.EvalBlocked
		if e.Status == api.EvalPending {
			work += max(1, snapshot.Summary(e.Job).Counts.Queued)
		}
	}
	if work < entryChanges && len(batch) < batchEvaluations {
		return nil
	}
	canWait := func(e *api.Evaluation) bool {
		switch e.Cause {
		case api.CauseStop:
			return false
		case api.CauseScale:
			return snapshot.Summary(e.Job).Counts.Queued > 0
		case api.CauseAllocStop, api.CauseNodeDown, api.CauseRevert:
			// These also place instances, and must not take capacity that another job has a better claim to.
			return contended || e.Priority < priority
		}
		return true
	}
	urgent := slices.DeleteFunc(snapshot.Waiting(api.EvalPending, math.MaxInt), canWait)
	return urgent[:min(len(urgent), batchEvaluations)]
}

// plan runs the scheduler once and commits the resulting plan.
func (s *Loop) plan(snapshot *fsm.Snapshot, evaluations []*api.Evaluation, now time.Time) error {
	start := time.Now()
	o := s.Options(now)
	o.MaxPlacements = batchChanges
	o.Usage = snapshot.Reserved
	o.Cache = &s.memory
	plan := scheduler.Schedule(snapshot, evaluations, o)
	s.warn(plan, snapshot)
	var entries []func() (fsm.Result, error)
	for _, part := range split(plan, entryChanges, entryBytes) {
		entries = append(entries, s.Begin(part))
	}
	placed, rejected := 0, 0
	for _, wait := range entries {
		result, err := wait()
		if err != nil {
			return fmt.Errorf("failed to commit plan: %w", err)
		}
		placed += result.Accepted
		rejected += len(result.Rejections)
		if n := len(result.Rejections); n > 0 {
			r := result.Rejections[0]
			s.Logger.Debug("placements rejected", "count", n, "first", api.InstanceName(r.Job, r.Task, r.Slot),
				"reason", wording.Reason(r.Reason))
		}
	}
	s.RecordMetrics(time.Since(start), placed, rejected)
	s.pacer.planned(plan, s.Machine.Snapshot(), s.Now())
	return nil
}

// warn logs a warning for each job whose plans keep being rejected and notes the rejections in the job's evaluation.
func (s *Loop) warn(plan *model.Plan, snapshot *fsm.Snapshot) {
	for i := range plan.Jobs {
		j := &plan.Jobs[i]
		e := snapshot.Evaluation(j.Evaluation)
		if e == nil || e.Rejections < rejectionsBeforeBackoff {
			continue
		}
		s.Logger.Warn("the job's plans were rejected repeatedly", "job", j.Job, "plans", e.Rejections)
		j.Message = reason.Join(j.Message,
			reason.PlansRejected.New(e.Rejections, retryDelay(e.Rejections+1)))
	}
}
