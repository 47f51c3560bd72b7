package clustertest

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
	"cube/internal/test/cubetest"
	"cube/internal/test/memnet"
)

// TestReportsShareEntries checks that simultaneous reports from many nodes need only a few log entries.
func TestReportsShareEntries(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := cubetest.Empty(t)
		m := c.StartServer(1, "s1")
		cubetest.LeaderOf(m)
		m.Register(cubetest.Job("web", 60))
		var nodes []*cubetest.FakeNode
		for i := 1; i <= 3; i++ {
			n := c.FakeNode(i)
			n.Connect(m)
			n.Register(m)
			nodes = append(nodes, n)
		}
		m.Until("placed", func(s *fsm.Snapshot) bool {
			live := 0
			for range s.Rows() {
				live++
			}
			return live == 60
		})
		reportsBefore, entriesBefore := m.Dispatcher.ReportCounts()
		release := m.Hold()
		var wait sync.WaitGroup
		for _, n := range nodes {
			for _, a := range n.Poll().Assignments {
				wait.Go(func() { n.Run(m, []model.Assignment{a}) })
			}
		}
		synctest.Wait() // one entry is being applied, and the reports that it missed are waiting
		release()
		wait.Wait()
		reportsAfter, entriesAfter := m.Dispatcher.ReportCounts()
		reports, entries := reportsAfter-reportsBefore, entriesAfter-entriesBefore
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
		c := cubetest.Empty(t)
		servers := c.StartThree()
		leader := cubetest.LeaderOf(servers...)
		others := slices.DeleteFunc(slices.Clone(servers), func(m *cubetest.Server) bool { return m == leader })
		follower := others[0]
		leader.Register(cubetest.Job("web", 40))
		n, stray := c.FakeNode(1), c.FakeNode(2)
		for _, n := range []*cubetest.FakeNode{n, stray} {
			n.Connect(follower)
			if _, err := n.Dispatcher().Register(context.Background(), &rpc.Registration{Node: &n.Row}); err != nil {
				t.Fatal(err)
			}
			n.Epoch = 1
		}
		stray.Row.Incarnation++ // the servers do not know this incarnation
		follower.Until("placed", func(s *fsm.Snapshot) bool { return s.Summary("web").Counts.Pending == 40 })
		n.Epoch = follower.Snapshot().Epoch()
		assignments := n.Poll().Assignments
		if len(assignments) < 4 {
			t.Fatalf("got only %d assignments", len(assignments))
		}
		report := func(a model.Assignment, n *cubetest.FakeNode, incarnation uint64) (*rpc.ReportAnswer, error) {
			return n.Dispatcher().Report(context.Background(), &rpc.Report{Node: n.Row.ID, Incarnation: incarnation,
				Statuses: []model.AllocationStatus{{ID: a.ID, Seq: a.Seq + 1, Phase: api.PhaseRunning},
					{ID: 1 << 40, Seq: 1}}})
		}
		_, before := leader.Dispatcher.ReportCounts()
		release := leader.Hold()
		var wait sync.WaitGroup
		for i, a := range assignments {
			wait.Go(func() {
				if i == 3 {
					_, err := report(a, stray, 2)
					cubetest.WantCode(t, err, api.CodeConflict)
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
		_, after := leader.Dispatcher.ReportCounts()
		if entries := after - before; entries < 1 || entries > 2 {
			t.Errorf("%d reports needed %d entries, want at most 2", len(assignments), entries)
		}
		c.Net.Partition([]string{leader.IP})
		cut := time.Now()
		if _, err := report(assignments[3], n, 1); err != nil || time.Since(cut) > 3*time.Second {
			t.Errorf("report without a leader, after %s: %v", time.Since(cut), err)
		}
		leader = cubetest.LeaderOf(others[0], others[1], others[1])
		if got := leader.Snapshot().Summary("web").Counts.Running; got != len(assignments) {
			t.Errorf("%d of %d instances are running", got, len(assignments))
		}
	})
}
