package refusals

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"cube/api"
	"cube/internal/model"
)

const (
	retention = 10 * time.Minute // long enough to look after a deployment has failed
	maxPerJob = 10               // in each direction; more lines would bury the rest of a job's status
)

// entry counts the attempts of one task's instances to reach one target.
type entry struct {
	target model.RefusedTarget
	count  uint64

	// These describe the latest attempt.
	at         time.Time
	caller     api.SlotName
	allocation api.ID
	version    uint64 // of the job in caller
}

func (e entry) expired(now time.Time) bool { return now.Sub(e.at) > retention }

// listKey selects the calls that a job has made, or those that it has refused.
type listKey struct {
	job      string
	incoming bool
}

// store holds the recent refusals. The zero value is ready to use, and is safe for concurrent use.
type store struct {
	mu     sync.Mutex
	lists  map[listKey][]entry // newest first; never empty, and never modified in place
	pruned time.Time
}

func (s *store) add(key listKey, e entry, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lists == nil {
		s.lists = map[listKey][]entry{}
	}
	if now.Sub(s.pruned).Abs() > retention {
		maps.DeleteFunc(s.lists, func(_ listKey, list []entry) bool { return list[0].expired(now) })
		s.pruned = now
	}
	list := []entry{e}
	for _, old := range s.lists[key] {
		if old.expired(now) {
			continue
		}
		sameCaller := old.caller.Job == e.caller.Job && old.caller.Task == e.caller.Task
		if old.target == e.target && sameCaller {
			if old.at.After(e.at) {
				list[0] = old
			}
			list[0].count = old.count + e.count
		} else {
			list = append(list, old)
		}
	}
	slices.SortStableFunc(list, func(a, b entry) int { return b.at.Compare(a.at) })
	if len(list) > maxPerJob {
		i := leastNeeded(list)
		list = slices.Delete(list, i, i+1)
	}
	s.lists[key] = list
}

// leastNeeded groups the entries by the caller's namespace and by kind, and returns the oldest entry of the largest
// group. So a port scan only displaces its own entries.
func leastNeeded(list []entry) (index int) {
	counts, most := map[[2]string]int{}, 0
	for i, e := range list {
		group := [2]string{string(api.RootNamespaceOf(e.caller.Job)), string(e.target.Kind)}
		counts[group]++
		if counts[group] >= most {
			most, index = counts[group], i
		}
	}
	return index
}

// list returns a job's entries, most frequent first.
func (s *store) list(key listKey, now time.Time) []entry {
	s.mu.Lock()
	list := s.lists[key]
	s.mu.Unlock()
	list = slices.DeleteFunc(slices.Clone(list), func(e entry) bool { return e.expired(now) })
	slices.SortStableFunc(list, func(a, b entry) int { return cmp.Compare(b.count, a.count) })
	return list
}

// callers returns the jobs that have made calls, in no order.
func (s *store) callers() (jobs []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key := range s.lists {
		if !key.incoming {
			jobs = append(jobs, key.job)
		}
	}
	return jobs
}
