package fsm

import (
	"iter"
	"slices"
	"time"

	"cube/api"
	"cube/fsm/rowtree"
	"cube/internal/model"
)

// evaluationRow is a row of the evaluation table. Stored evaluations are immutable: to change one, store a new copy.
type evaluationRow struct {
	id api.ID
	e  *api.Evaluation
}

// evaluationKey orders evaluations by job.
type evaluationKey struct {
	job uint32
	id  api.ID
}

// evaluationStatuses lists the statuses in the order used to encode them in the log and in snapshots. The list is
// append-only.
func evaluationStatuses() []api.EvaluationStatus {
	return []api.EvaluationStatus{api.EvalPending, api.EvalBlocked, api.EvalComplete, api.EvalSuperseded,
		api.EvalFailed, api.EvalWaiting}
}

// evaluationTables holds all evaluations and the queues of open evaluations (see evaluation_queue.go). The
// queues let the scheduler find work without scanning the table.
type evaluationTables struct {
	rows       rowtree.Dense[evaluationRow]
	byJob      rowtree.Dense[evaluationKey]
	pending    rowtree.Dense[queued]
	blocked    rowtree.Dense[queued]
	progressed rowtree.Dense[queued]
	reserving  rowtree.Dense[queued] // blocked evaluations that have reservations
	timers     rowtree.Dense[timer]
	overLimit  rowtree.Dense[uint32] // jobs with too many evaluations
}

func newEvaluationTables() evaluationTables {
	return evaluationTables{
		rows: rowtree.NewDense(func(a, b evaluationRow) bool { return a.id < b.id }),
		byJob: rowtree.NewDense(func(a, b evaluationKey) bool {
			if a.job != b.job {
				return a.job < b.job
			}
			return a.id < b.id
		}),
		pending:    rowtree.NewDense(queuedLess),
		blocked:    rowtree.NewDense(queuedLess),
		progressed: rowtree.NewDense(queuedLess),
		reserving:  rowtree.NewDense(queuedLess),
		timers: rowtree.NewDense(func(a, b timer) bool {
			if a.at != b.at {
				return a.at < b.at
			}
			return a.id < b.id
		}),
		overLimit: rowtree.NewDense(func(a, b uint32) bool { return a < b }),
	}
}

func (t *evaluationTables) copy() evaluationTables {
	return evaluationTables{rows: t.rows.Copy(), byJob: t.byJob.Copy(), pending: t.pending.Copy(),
		blocked: t.blocked.Copy(), reserving: t.reserving.Copy(),
		progressed: t.progressed.Copy(), timers: t.timers.Copy(), overLimit: t.overLimit.Copy()}
}

func (t *evaluationTables) get(id api.ID) *api.Evaluation {
	row, _ := t.rows.Get(evaluationRow{id: id})
	return row.e
}

// evaluationsOf returns the IDs of a job's evaluations, oldest first.
func (t *tables) evaluationsOf(job uint32) []api.ID {
	var out []api.ID
	t.evaluations.byJob.Ascend(evaluationKey{job: job}, func(k evaluationKey) bool {
		if k.job == job {
			out = append(out, k.id)
		}
		return k.job == job
	})
	return out
}

// evaluate creates a pending evaluation for a job and returns its ID. A job has at most one open evaluation, so the new
// evaluation supersedes the previous one and inherits its stop requests.
func (s *state) evaluate(j *job, cause, node string, stop []api.ID) api.ID {
	if old := s.evaluations.get(s.counters(j.handle).open); old != nil {
		stop = append(s.stillToStop(old.Stop), stop...)
		superseded := *old
		superseded.Status = api.EvalSuperseded
		s.putEvaluation(j, old, &superseded)
	}
	current := j.current()
	slices.Sort(stop)
	e := &api.Evaluation{ID: s.newID(), Job: j.name, Type: current.Type, Priority: current.Priority, Cause: cause,
		Node: node,
		Stop: slices.Compact(stop), Status: api.EvalPending, JobVersion: current.Version, At: time.Unix(0, s.now).UTC(),
		CreateIndex: s.index, By: s.by}
	s.putEvaluation(j, nil, e)
	s.emit(model.Event{Type: model.EventEvalCreated, Job: j.name, Version: e.JobVersion, Evaluation: e.ID, Cause: cause,
		By:     s.by,
		Detail: s.causeDetail(e)})
	return e.ID
}

// putEvaluation replaces the old evaluation with e and updates the queues and counters. If e is new, the old evaluation
// is nil.
func (s *state) putEvaluation(j *job, old, e *api.Evaluation) {
	e.ModifyIndex, e.ModifiedAt = s.index, time.Unix(0, s.now).UTC()
	t := s.counters(j.handle)
	if old == nil {
		t.kept++
		s.evaluations.byJob.Set(evaluationKey{j.handle, e.ID})
		if t.kept > keptEvaluations {
			s.evaluations.overLimit.Set(j.handle)
		}
	} else {
		s.dequeue(old)
	}
	switch {
	case e.Status.Open():
		t.open = e.ID
	case t.open == e.ID:
		t.open = 0
	}
	t.evaluations = s.index
	s.jobs.counters.Set(t)
	s.evaluations.rows.Set(evaluationRow{e.ID, e})
	s.enqueue(e, t.progress)
	if old != nil && e.NumReserved() < old.NumReserved() {
		s.resourcesFreed()
	}
	s.touch(WatchKey{Table: TableEvaluations, ID: e.ID})
	s.touch(WatchKey{Table: TableJobEvaluations, Key: j.name})
	if e.Status == api.EvalPending {
		s.touch(WatchKey{Table: TableRunnable})
	}
}

// fullyStopped reports whether a job is stopped and all its allocations have been told to stop, leaving nothing to
// schedule.
func (t *tables) fullyStopped(j *job) bool {
	current := j.current()
	if current == nil {
		return true
	}
	return current.Stopped && t.counters(j.handle).wanted == 0
}

// evaluateAfterEnd evaluates a job after one of its allocations terminates, unless the job already has an open
// evaluation or nothing needs to be replaced. Completed batch instances and instances in excess of the task's count are
// not replaced.
func (s *state) evaluateAfterEnd(j *job, a allocation) {
	done := a.desired == api.DesiredRun && a.phase == api.PhaseComplete && j.current().Type.Completes()
	surplus := a.desired == api.DesiredStop && a.slot >= j.count(a.task)
	if done || surplus {
		return
	}
	if !s.fullyStopped(j) && s.counters(j.handle).open == 0 {
		s.evaluate(j, api.CauseAllocEnded, "", nil)
	}
}

// evaluateAfterDenial lets the scheduler look for another node. One evaluation covers all denials of a log entry.
func (s *state) evaluateAfterDenial(j *job, a allocation) {
	open := s.evaluations.get(s.counters(j.handle).open)
	covered := open != nil && open.CreateIndex == s.index
	if a.wanted() && !covered {
		s.evaluate(j, api.CauseDenied, s.names[a.node], nil)
	}
}

// deleteEvaluation deletes an evaluation, regardless of its status.
func (s *state) deleteEvaluation(id api.ID) {
	e := s.evaluations.get(id)
	if e == nil {
		return
	}
	j := s.jobs.get(e.Job)
	s.dequeue(e)
	s.evaluations.rows.Delete(evaluationRow{id: id})
	s.evaluations.byJob.Delete(evaluationKey{j.handle, id})
	t := s.counters(j.handle)
	t.kept--
	if t.open == id {
		t.open = 0
	}
	t.evaluations = s.index
	s.jobs.counters.Set(t)
	if t.kept <= keptEvaluations {
		s.evaluations.overLimit.Delete(j.handle)
	}
	s.touch(WatchKey{Table: TableEvaluations, ID: id})
	s.touch(WatchKey{Table: TableJobEvaluations, Key: j.name})
	s.deleted[TableEvaluations] = s.index
}

// Evaluation returns the evaluation with the given ID, or nil if there is none.
func (s *Snapshot) Evaluation(id api.ID) *api.Evaluation { return s.evaluations.get(id) }

// Evaluations yields all evaluations, newest first.
func (s *Snapshot) Evaluations() iter.Seq[*api.Evaluation] {
	return func(yield func(*api.Evaluation) bool) {
		s.evaluations.rows.Reverse(func(r evaluationRow) bool { return yield(r.e) })
	}
}

// JobEvaluations returns a job's evaluations, newest first.
func (s *Snapshot) JobEvaluations(name string) []*api.Evaluation {
	j := s.jobs.get(name)
	if j == nil {
		return nil
	}
	ids := s.evaluationsOf(j.handle)
	out := make([]*api.Evaluation, len(ids))
	for i, id := range ids {
		out[len(ids)-1-i] = s.evaluations.get(id)
	}
	return out
}

// FindEvaluations returns the evaluations whose ID starts with the prefix, in ascending order.
func (s *Snapshot) FindEvaluations(prefix string) []api.ID {
	return s.find(prefix, s.evaluations.rows.Len(),
		func(id api.ID) bool { return s.evaluations.get(id) != nil },
		func(visit func(api.ID)) {
			s.evaluations.rows.Scan(func(r evaluationRow) bool { visit(r.id); return true })
		})
}

// Open returns the job's open evaluation, or nil if it has none.
func (s *Snapshot) Open(name string) *api.Evaluation {
	j := s.jobs.get(name)
	if j == nil {
		return nil
	}
	return s.evaluations.get(s.counters(j.handle).open)
}

func (t *evaluationTables) persist(k *snapshotWriter) {
	t.rows.Scan(func(r evaluationRow) bool {
		k.json(r.e)
		return k.row()
	})
}

func (s *state) restoreEvaluation(r *reader) {
	e := &api.Evaluation{}
	r.json(e)
	if r.Err != nil {
		return
	}
	j := s.jobs.get(e.Job)
	if j.current() == nil || s.evaluations.get(e.ID) != nil || !slices.Contains(evaluationStatuses(), e.Status) {
		r.Fail("evaluation %d for job %q is a duplicate or has an invalid job or status", e.ID, e.Job)
		return
	}
	t := s.counters(j.handle)
	t.kept++
	if t.kept > keptEvaluations {
		s.evaluations.overLimit.Set(j.handle)
	}
	if e.Status.Open() {
		if t.open != 0 {
			r.Fail("job %q has two open evaluations", e.Job)
			return
		}
		t.open = e.ID
	}
	s.jobs.counters.Set(t)
	s.evaluations.rows.Set(evaluationRow{e.ID, e})
	s.evaluations.byJob.Set(evaluationKey{j.handle, e.ID})
	s.enqueue(e, t.progress)
}
