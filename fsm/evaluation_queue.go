package fsm

import (
	"iter"
	"math"
	"slices"

	"cube/api"
	"cube/fsm/rowtree"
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
	blockedOrWaiting := e.Status.Open() && e.Status != api.EvalPending
	if blockedOrWaiting && e.SeenIndex < progress {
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

// jobProgressed wakes a job's open evaluation after a relevant change to one of the job's allocations.
func (s *state) jobProgressed(open api.ID) {
	if open == 0 {
		return
	}
	if e := s.evaluations.get(open); e != nil && e.Status != api.EvalPending {
		s.evaluations.progressed.Set(queued{rank(e), 0, e.ID})
		s.touch(WatchKey{Table: TableRunnable})
	}
}

// resourcesFreed wakes all blocked evaluations, because there may now be enough resources for them.
func (s *state) resourcesFreed() {
	if s.freed == s.index {
		return
	}
	s.freed = s.index
	if s.evaluations.blocked.Len() > 0 {
		s.touch(WatchKey{Table: TableRunnable})
	}
}

// Runnable is like RunnableAt, but ignores timers.
func (s *Snapshot) Runnable(limit int) []*api.Evaluation { return s.RunnableAt(math.MinInt64, limit) }

// RunnableAt returns up to limit evaluations that the scheduler should process at the given time, in Unix nanoseconds.
// If limit is 0 or less, it returns all of them. They are ordered by priority. Within a priority, pending evaluations
// come first.
//
// A blocked evaluation is included if resources have been freed, its job has made progress or its timer has expired
// since the scheduler last processed it. The same applies to waiting evaluations, except that freeing resources does
// not wake them. The cost depends only on the size of the result.
func (s *Snapshot) RunnableAt(now int64, limit int) []*api.Evaluation {
	if limit <= 0 {
		limit = s.evaluations.rows.Len()
	}
	var out []*api.Evaluation
	take := func(from rowtree.Dense[queued]) {
		n := 0
		from.Scan(func(l queued) bool {
			if n < limit {
				out = append(out, s.evaluations.get(l.id))
			}
			n++
			return n < limit
		})
	}
	take(s.evaluations.pending)
	take(s.evaluations.progressed)
	s.takeFreed(limit, &out)
	n := 0
	s.evaluations.timers.Scan(func(a timer) bool {
		if a.at > now || n == limit {
			return false
		}
		out = append(out, s.evaluations.get(a.id))
		n++
		return true
	})
	slices.SortFunc(out, func(a, b *api.Evaluation) int {
		la, lb := runnableKey(a), runnableKey(b)
		switch {
		case queuedLess(la, lb):
			return -1
		case queuedLess(lb, la):
			return 1
		}
		return 0
	})
	out = slices.Compact(out) // Remove duplicates, since an evaluation can be in several queues.
	return out[:min(limit, len(out))]
}

func runnableKey(e *api.Evaluation) queued {
	l := queued{rank: rank(e), id: e.ID}
	if e.Status != api.EvalPending {
		l.seen = 1 // Sort blocked and waiting evaluations after pending ones.
	}
	return l
}

// takeFreed appends blocked evaluations to *out if they have not been processed since resources were last freed. Within
// each priority, it seeks past the remaining evaluations instead of scanning them.
func (s *Snapshot) takeFreed(limit int, out *[]*api.Evaluation) {
	n := 0
	var next queued
	for n < limit {
		skip := false
		s.evaluations.blocked.Ascend(next, func(l queued) bool {
			if l.seen >= s.freed {
				next, skip = queued{rank: l.rank + 1}, true
				return false
			}
			*out = append(*out, s.evaluations.get(l.id))
			n++
			return n < limit
		})
		if !skip {
			return
		}
	}
}

// NextWake returns the time at which the next timer fires, in Unix nanoseconds, or 0 if there are no timers.
func (s *Snapshot) NextWake() int64 {
	first, _ := s.evaluations.timers.Min()
	return first.at
}
