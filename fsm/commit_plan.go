package fsm

import (
	"slices"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// CommitPlan applies the valid parts of a scheduler's plan.
type CommitPlan struct{ Plan *model.Plan }

// apply checks the plan against the current state and applies the parts that are still valid. If two plans are
// based on the same snapshot and conflict, the first one in the log wins.
func (b *CommitPlan) apply(s *state, _ string) Result {
	if b.Plan == nil {
		return refused(s.index, api.Errorf(api.CodeInvalid, "a plan is required"))
	}
	r := s.done()
	for i := range b.Plan.Jobs {
		s.commitJob(b.Plan.BaseIndex, &b.Plan.Jobs[i], &r)
	}
	if len(r.Rejections) > 0 {
		// The resources that the scheduler set aside for the rejected placements may now be available to other jobs.
		s.resourcesFreed()
	}
	return r
}

// jobResult records how much of a job's plan was applied.
type jobResult struct {
	stale    bool // the job has changed since the plan was made
	placed   int
	stopped  int
	inPlace  int
	rejected int
}

func (s *state) commitJob(base uint64, p *model.JobPlan, r *Result) {
	j := s.jobs.get(p.Job)
	var o jobResult
	if current := j.current(); current == nil || current.ModifyIndex != p.JobModifyIndex {
		o.stale = true
		for i := range p.Placements {
			r.Rejections = append(
				r.Rejections,
				rejection(p.Job, &p.Placements[i], reason.RejectJobChanged.New()),
			)
		}
	} else if why := s.HoldOn(p.Job); why != "" {
		o.stale = p.Status != api.EvalBlocked // The evaluation must outlast the hold.
		for i := range p.Placements {
			r.Rejections = append(r.Rejections, rejection(p.Job, &p.Placements[i], why))
		}
	} else {
		o = s.applyJobPlan(j, p, r)
	}
	r.Accepted += o.placed
	e := s.evaluations.get(p.Evaluation)
	if e == nil || e.Job != p.Job {
		return
	}
	if e.Status.Open() {
		s.finishEvaluation(j, e, base, p, o)
	}
}

// applyJobPlan applies placements, stops and in-place updates. An allocation is not stopped if its replacement is
// rejected.
func (s *state) applyJobPlan(j *job, p *model.JobPlan, r *Result) jobResult {
	var o jobResult
	// Only use this map for lookups. Iterating over it would be nondeterministic.
	stops := make(map[api.ID]bool, len(p.Stops))
	for _, stop := range p.Stops {
		stops[stop.Allocation] = true
	}
	succeeded, spared := map[api.ID]bool{}, map[api.ID]bool{}
	e := s.evaluations.get(p.Evaluation)
	for i := range p.Placements {
		placement := &p.Placements[i]
		task, reason := s.checkPlacement(j, placement, stops)
		if reason != "" {
			r.Rejections = append(r.Rejections, rejection(j.name, placement, reason))
			o.rejected++
			spared[placement.Replaces] = true
			continue
		}
		s.place(j, task, p.Evaluation, placement)
		s.emitPlaced(j, e, placement)
		succeeded[placement.Replaces] = true
		o.placed++
	}
	for _, stop := range p.Stops {
		if spared[stop.Allocation] && !succeeded[stop.Allocation] {
			continue
		}
		if s.stop(j, stop) {
			s.emitStopping(e, stop)
			o.stopped++
		}
	}
	for _, id := range p.InPlace {
		if s.updateInPlace(j, id) {
			o.inPlace++
			a, _ := s.allocations.get(id)
			s.emit(s.eventOf(model.EventUpdated, &a, ""))
		}
	}
	o.stopped += s.preempt(j, p.Preemptions)
	return o
}

// preempt stops allocations that have a lower priority than j and evaluates the affected jobs. It returns the number of
// allocations stopped.
func (s *state) preempt(j *job, list []model.Preemption) (stopped int) {
	var affected []string
	for _, x := range list {
		other := s.jobs.get(x.Job)
		if other.current() == nil || other.current().Priority >= j.current().Priority {
			continue
		}
		if s.HoldOn(x.Job) != "" {
			continue
		}
		if s.stop(other, model.Stop{Allocation: x.Allocation, Reason: x.Reason}) {
			stopped++
			s.emitPreempted(x)
			if !slices.Contains(affected, x.Job) {
				affected = append(affected, x.Job)
			}
		}
	}
	for _, name := range affected {
		if other := s.jobs.get(name); !s.fullyStopped(other) {
			s.evaluate(other, api.CausePreempted, "", nil)
		}
	}
	return stopped
}

// updateInPlace moves an allocation to the job's current version without a restart. It returns false if there was
// nothing to change.
func (s *state) updateInPlace(j *job, id api.ID) bool {
	old, ok := s.allocations.get(id)
	if !ok || old.job != j.handle {
		return false
	}
	current := &j.versions[0]
	if !old.live() || current.task(old.task) < 0 {
		return false
	}
	if uint64(old.version) == current.job.Version {
		return false
	}
	a := old
	a.version = uint32(current.job.Version)
	name := s.names[a.task]
	before := j.version(uint64(old.version)).job.Task(name) // A version is kept while it has live allocations.
	if !current.job.Type.Completes() && api.NeedsReload(before, current.job.Task(name)) {
		a.reloading = true
		a.reloadedAt = s.now
	}
	s.change(j, old, a)
	return true
}

// finishEvaluation records the plan's outcome in the evaluation. If anything relevant has happened since the plan's
// snapshot was taken, the evaluation stays pending. This prevents lost wakeups regardless of the order of log entries.
func (s *state) finishEvaluation(j *job, old *api.Evaluation, base uint64, p *model.JobPlan, o jobResult) {
	e := *old
	e.SeenIndex, e.WakeAt = base, time.Time{}
	e.Placed += o.placed
	e.Stopped += o.stopped
	e.Message = reason.Limit(p.Message, api.MaxExplanationSize)
	e.Explanations = limitExplanations(p.Explanations)
	if current := j.current(); current != nil {
		e.JobVersion = current.Version
	}
	e.Reservations = p.Reservations // Reservations only take effect while the evaluation is blocked.
	switch {
	case o.stale || o.rejected > 0:
		e.Status, e.RejectedIndex = api.EvalPending, s.index
		e.Rejections++
		if o.placed+o.stopped+o.inPlace > 0 {
			e.Rejections = 0
		}
	case s.mayClose(j, old, base, p):
		e.Status, e.Rejections = p.Status, 0
		if p.WakeAt != 0 && p.Status.Open() {
			e.WakeAt = time.Unix(0, p.WakeAt).UTC()
		}
	default:
		e.Status, e.Rejections = api.EvalPending, 0
	}
	s.putEvaluation(j, old, &e)
	s.emitEvaluated(old, &e)
}

// mayClose reports whether the evaluation can be given the status that the plan proposes. It returns false if something
// happened after the plan's snapshot that could change the result. For example, another part of the plan may have been
// rejected, one of the job's allocations may have terminated, or resources may have been freed for a blocked
// evaluation.
func (s *state) mayClose(j *job, e *api.Evaluation, base uint64, p *model.JobPlan) bool {
	t := s.counters(j.handle)
	switch p.Status {
	case api.EvalComplete, api.EvalFailed:
		return max(e.RejectedIndex, t.ended) <= base
	case api.EvalBlocked:
		return max(e.RejectedIndex, s.freed, t.progress) <= base
	case api.EvalWaiting:
		return p.WakeAt != 0 && max(e.RejectedIndex, t.progress) <= base
	}
	return false
}

// limitExplanations limits the size of each explanation. The filters that excluded the fewest nodes are dropped first.
func limitExplanations(explanations []api.Explanation) []api.Explanation {
	for i := range explanations {
		if explanationSize(&explanations[i]) > api.MaxExplanationSize {
			return shortenAll(explanations)
		}
	}
	return explanations
}

func shortenAll(explanations []api.Explanation) []api.Explanation {
	out := append([]api.Explanation(nil), explanations...)
	for i := range out {
		x := &out[i]
		x.Note = reason.Limit(x.Note, api.MaxExplanationSize/4)
		if x.Nearest != nil && explanationSize(&api.Explanation{Nearest: x.Nearest}) > api.MaxExplanationSize/4 {
			x.Nearest = nil
		}
		for len(x.Filters) > 0 && explanationSize(x) > api.MaxExplanationSize {
			x.Filters = x.Filters[:len(x.Filters)-1]
		}
	}
	return out
}

// explanationSize estimates the size of an explanation in bytes.
func explanationSize(x *api.Explanation) int {
	const perPart = 32 // Allow a fixed overhead per part for numbers and punctuation.
	n := perPart + len(x.Task) + len(x.Note)
	for i := range x.Filters {
		f := &x.Filters[i]
		n += perPart + len(f.Name) + len(f.Wanted) + len(f.Seen)
	}
	if x.Nearest != nil {
		n += perPart + len(x.Nearest.Node) + len(x.Nearest.Name) + len(x.Nearest.Wanted) + len(x.Nearest.Seen)
	}
	return n
}
