package fsm

import (
	"iter"

	"cube/api"
)

// queued is the sort key for an evaluation in a queue. Evaluations with the highest priority come first.
type queued struct {
	rank uint32 // rank is MaxPriority minus the priority, so higher priorities sort first.
	// seen is only used for blocked evaluations. It is the index of the snapshot that the scheduler last used to
	// process the evaluation.
	seen uint64
	id   api.ID
}

func queuedLess(a, b queued) bool {
	switch {
	case a.rank != b.rank:
		return a.rank < b.rank
	case a.seen != b.seen:
		return a.seen < b.seen
	}
	return a.id < b.id
}

func rank(e *api.Evaluation) uint32 { return uint32(max(0, api.MaxPriority-e.Priority)) }

// timer schedules an open evaluation to be processed again at a fixed time.
type timer struct {
	at int64 // Unix nanoseconds
	id api.ID
}

// timerOf returns the evaluation's timer, or a timer with ID 0 if none is set.
func timerOf(e *api.Evaluation) (a timer) {
	if e.Status.Open() && !e.WakeAt.IsZero() {
		a = timer{e.WakeAt.UnixNano(), e.ID}
	}
	return a
}

// enqueue adds an open evaluation to the appropriate queues. progress is the log index at which the job last made
// progress.
func (s *state) enqueue(e *api.Evaluation, progress uint64) {
	switch e.Status {
	case api.EvalPending:
		s.evaluations.pending.Set(queued{rank(e), 0, e.ID})
	case api.EvalBlocked:
		s.evaluations.blocked.Set(queued{rank(e), e.SeenIndex, e.ID})
		if e.NumReserved() > 0 {
			s.evaluations.reserving.Set(queued{rank(e), 0, e.ID})
		}
	}
	if e.Status.Open() && e.Status != api.EvalPending && e.SeenIndex < progress {
		s.evaluations.progressed.Set(queued{rank(e), 0, e.ID})
	}
	if a := timerOf(e); a.id != 0 {
		s.evaluations.timers.Set(a)
	}
}

func (s *state) dequeue(e *api.Evaluation) {
	s.evaluations.pending.Delete(queued{rank(e), 0, e.ID})
	s.evaluations.blocked.Delete(queued{rank(e), e.SeenIndex, e.ID})
	s.evaluations.progressed.Delete(queued{rank(e), 0, e.ID})
	s.evaluations.reserving.Delete(queued{rank(e), 0, e.ID})
	s.evaluations.timers.Delete(timerOf(e))
}

// WithReservations yields the blocked evaluations that have reservations, ordered by priority and ID.
func (s *Snapshot) WithReservations() iter.Seq[*api.Evaluation] {
	return func(yield func(*api.Evaluation) bool) {
		s.evaluations.reserving.Scan(func(l queued) bool { return yield(s.evaluations.get(l.id)) })
	}
}

// Waiting returns up to limit evaluations with the given status, which must be pending or blocked, ordered by priority
// and ID. Among blocked evaluations of the same priority, those that have waited longest for the scheduler come first.
// The cost depends only on the size of the result.
func (s *Snapshot) Waiting(status api.EvaluationStatus, limit int) []*api.Evaluation {
	from := s.evaluations.pending
	if status == api.EvalBlocked {
		from = s.evaluations.blocked
	}
	var out []*api.Evaluation
	from.Scan(func(l queued) bool {
		if len(out) < limit {
			out = append(out, s.evaluations.get(l.id))
		}
		return len(out) < limit
	})
	return out
}
