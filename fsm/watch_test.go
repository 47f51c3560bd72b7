package fsm

import (
	"fmt"
	"testing"

	"cube/api"
	"cube/internal/model"
)

func TestWatch(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1", "n2")
	c.register(testJob("web", api.JobService, 2))
	c.register(testJob("other", api.JobService, 1))
	id := c.run("web", 1, "n1")[0]
	e := c.register(testJob("web", api.JobService, 3)).Evaluation
	for _, tc := range []struct {
		body  Body
		woken []WatchKey
		not   []WatchKey
	}{
		{&Reap{}, []WatchKey{{}}, []WatchKey{{Table: TableJobs}, {Table: TableNodes}, {Table: TableRunnable}}},
		{&SetEligibility{Node: "n2", Ineligible: true}, []WatchKey{{Table: TableNodes}, {Table: TableNodes, Key: "n2"}},
			[]WatchKey{{Table: TableNodes, Key: "n1"}, {Table: TableRunnable}}},
		{&UpdateStatuses{Reports: []NodeReport{{Node: "n1",
			Statuses: []model.AllocationStatus{{ID: id, Seq: 1, Phase: api.PhaseRunning}}}}},
			[]WatchKey{{Table: TableAllocations}, {Table: TableAllocations, ID: id},
				{Table: TableNodeAllocations, Key: "n1"}, {Table: TableJobAllocations, Key: "web"}},
			[]WatchKey{{Table: TableAllocations, ID: id + 1}, {Table: TableNodeAllocations, Key: "n2"},
				{Table: TableJobAllocations, Key: "other"}, {Table: TableEvaluations}, {Table: TableJobs}}},
		{&StopJob{Name: "web"},
			[]WatchKey{{Table: TableJobs}, {Table: TableJobs, Key: "web"}, {Table: TableEvaluations, ID: e},
				{Table: TableJobEvaluations, Key: "web"}, {Table: TableRunnable}},
			[]WatchKey{{Table: TableJobs, Key: "other"}, {Table: TableJobEvaluations, Key: "other"},
				{Table: TableAllocations}}},
	} {
		woken := func(k WatchKey, ch <-chan struct{}) bool {
			select {
			case <-ch:
				equal(t, fmt.Sprintf("%T: the index of %+v", tc.body, k), c.m.Snapshot().TableIndex(k), c.index)
				return true
			default:
				return false
			}
		}
		var wake, sleep []<-chan struct{}
		for _, k := range tc.woken {
			wake = append(wake, c.m.Watch(k))
		}
		for _, k := range tc.not {
			sleep = append(sleep, c.m.Watch(k))
		}
		c.ok(tc.body)
		for i, ch := range wake {
			equal(t, fmt.Sprintf("%T wakes %+v", tc.body, tc.woken[i]), woken(tc.woken[i], ch), true)
		}
		for i, ch := range sleep {
			equal(t, fmt.Sprintf("%T wakes %+v", tc.body, tc.not[i]), woken(tc.not[i], ch), false)
		}
	}
	equal(t, "nonsense", c.m.Snapshot().TableIndex(WatchKey{Table: 99}), 1)
}

func TestAbandonedWatchesAreBounded(t *testing.T) {
	m := New()
	first := m.Watch(WatchKey{Table: TableJobs, Key: "first"})
	for i := range maxWatches {
		m.Watch(WatchKey{Table: TableJobs, Key: fmt.Sprint(i)})
	}
	<-first
	equal(t, "waiting", len(m.watches.waiting), 1)
}
