package server

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/lib/rpc"
	"cube/internal/memnet"
)

// TestReportsShareEntries checks that simultaneous reports from many nodes need only a few log entries.
func TestReportsShareEntries(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newCluster(t)
		m := c.start(1, "s1", t.TempDir(), nil)
		leaderOf(m)
		m.register(job("web", 60))
		var nodes []*node
		for i := 1; i <= 3; i++ {
			n := c.node(i)
			n.connect(m)
			n.register(m)
			nodes = append(nodes, n)
		}
		m.until("placed", func(s *fsm.Snapshot) bool {
			live := 0
			for range s.Rows() {
				live++
			}
			return live == 60
		})
		before := m.Metrics()
		release := m.hold()
		var wait sync.WaitGroup
		for _, n := range nodes {
			for _, a := range n.poll().Assignments {
				wait.Go(func() { n.run(m, []api.Assignment{a}) })
			}
		}
		synctest.Wait() // one entry is being applied, and the reports that it missed are waiting
		release()
		wait.Wait()
		after := m.Metrics()
		reports, entries := after.Reports-before.Reports, after.ReportEntries-before.ReportEntries
		if reports != 60 || entries < 1 || entries > 2 {
			t.Errorf("%d reports needed %d entries, want 60 and at most 2", reports, entries)
		}
		if s := m.Snapshot().Summary("web"); s.Counts.Running != 60 {
			t.Errorf("%d of 60 instances are running", s.Counts.Running)
		}
	})
}

// TestForwardedReports checks that a follower forwards reports in batches and that each node gets its own response. An
// election only delays the reports.
func TestForwardedReports(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newCluster(t)
		servers := c.three()
		leader := leaderOf(servers...)
		others := slices.DeleteFunc(slices.Clone(servers), func(m *member) bool { return m == leader })
		follower := others[0]
		leader.register(job("web", 40))
		n, stray := c.node(1), c.node(2)
		for _, n := range []*node{n, stray} {
			n.connect(follower)
			if _, err := n.dispatcher().Register(context.Background(), &rpc.Registration{Node: &n.row}); err != nil {
				t.Fatal(err)
			}
			n.epoch = 1
		}
		stray.row.Incarnation++ // the servers do not know this incarnation
		follower.until("placed", func(s *fsm.Snapshot) bool { return s.Summary("web").Counts.Pending == 40 })
		n.epoch = follower.Snapshot().Epoch()
		assignments := n.poll().Assignments
		if len(assignments) < 4 {
			t.Fatalf("got only %d assignments", len(assignments))
		}
		report := func(a api.Assignment, n *node, incarnation uint64) (*rpc.ReportAnswer, error) {
			return n.dispatcher().Report(context.Background(), &rpc.Report{Node: n.row.ID, Incarnation: incarnation,
				Statuses: []api.AllocationStatus{{ID: a.ID, Seq: a.Seq + 1, Phase: api.PhaseRunning},
					{ID: 1 << 40, Seq: 1}}})
		}
		before := leader.Metrics()
		release := leader.hold()
		var wait sync.WaitGroup
		for i, a := range assignments {
			wait.Go(func() {
				if i == 3 {
					_, err := report(a, stray, 2)
					wantCode(t, err, api.CodeConflict)
					return
				}
				resp, err := report(a, n, 1)
				if err != nil || !slices.Equal(resp.Unknown, []api.ID{1 << 40}) || resp.Index == 0 {
					t.Errorf("report returned %+v, %v", resp, err)
				}
			})
		}
		synctest.Wait() // one entry is being applied, and the reports that it missed are waiting at the follower
		release()
		wait.Wait()
		if entries := leader.Metrics().ReportEntries - before.ReportEntries; entries < 1 || entries > 2 {
			t.Errorf("%d reports needed %d entries, want at most 2", len(assignments), entries)
		}
		c.net.Partition([]string{leader.ip})
		cut := time.Now()
		if _, err := report(assignments[3], n, 1); err != nil || time.Since(cut) > 3*time.Second {
			t.Errorf("report without a leader, after %s: %v", time.Since(cut), err)
		}
		leader = leaderOf(others[0], others[1], others[1])
		if got := leader.Snapshot().Summary("web").Counts.Running; got != len(assignments) {
			t.Errorf("%d of %d instances are running", got, len(assignments))
		}
	})
}
