package events

import (
	"cmp"
	"slices"

	"cube/api"
	"cube/internal/model"
)

// keptPerNamespace is the number of events that a namespace keeps, however many the others cause.
const keptPerNamespace = 256

// namespaceTails has the latest events of each namespace's jobs, oldest first. The journal itself can't evict by
// namespace, because a stream that resumes must have no gaps.
type namespaceTails map[api.Root][]model.Event

func (t namespaceTails) add(events []model.Event) {
	for len(events) > 0 {
		job, n := events[0].Job, 1
		for n < len(events) && events[n].Job == job {
			n++
		}
		if job != "" {
			namespace := api.RootNamespaceOf(job)
			tail := t[namespace]
			if len(tail) >= 2*keptPerNamespace { // Moving the rest to the front saves a new array.
				tail = slices.Delete(tail, 0, len(tail)-keptPerNamespace)
			}
			t[namespace] = append(tail, lastEvents(events[:n], keptPerNamespace)...)
		}
		events = events[n:]
	}
}

func lastEvents(events []model.Event, n int) []model.Event { return events[max(0, len(events)-n):] }

// evictedTail returns the evicted events that belong to the last n matching ones, or all if n is negative. after is the
// result of tailIndex.
func (j *journal) evictedTail(n int, after uint64, match func(*model.Event) bool) (out []model.Event) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if n == 0 || after != j.evictedIndex {
		return nil
	}
	for _, tail := range j.tails {
		tail = lastEvents(tail, keptPerNamespace)
		for i := range tail {
			if e := &tail[i]; e.Index <= after && match(e) {
				out = append(out, *e)
			}
		}
	}
	slices.SortStableFunc(out, func(a, b model.Event) int { return cmp.Compare(a.Index, b.Index) })
	if n < 0 || len(out) == 0 {
		return out
	}
	for i := 0; i < j.n && n > 0; i++ {
		if e := j.nthOldest(i); e.Index > after && match(e) {
			n--
		}
	}
	return lastEvents(out, n)
}
