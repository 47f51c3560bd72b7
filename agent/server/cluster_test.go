package server_test

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"go.uber.org/goleak"

	"cube/agent/server/core/replica"
	"cube/api"
	"cube/fsm"
	"cube/internal/protocol/rpc"
	"cube/internal/test/cubetest"
	"cube/internal/test/memnet"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// TestOneServer runs a whole cluster in one process: a server bootstraps, a node registers, and a job is placed,
// polled, reported and read.
func TestOneServer(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		ctx := cubetest.AsOwner()
		c := cubetest.Empty(t)
		m := c.StartServer(1, "s1", cubetest.Dev)
		cubetest.LeaderOf(m)
		n := c.FakeNode(1)
		n.Connect(m)
		resp := n.Register(m)
		if !resp.Ready || resp.ClusterID == "" || len(resp.Servers) != 1 {
			t.Errorf("registration returned %+v", resp)
		}
		registered := m.Register(cubetest.Job("web", 3))
		if len(registered.Jobs) != 1 || !registered.Jobs[0].Changed || registered.Jobs[0].Evaluation == "" {
			t.Errorf("submission returned %+v", registered)
		}
		poll := n.Poll()
		if len(poll.Assignments) != 3 || len(poll.Specs) != 1 || poll.Register {
			t.Fatalf("poll returned %+v", poll)
		}
		// The node's own reports do not end a poll, which blocks until something else changes.
		polled := make(chan *rpc.PollAnswer, 1)
		go func() { polled <- n.Poll() }()
		synctest.Wait()
		report := n.Run(m, poll.Assignments)
		if len(report.Unknown) > 0 || report.Spacing != 0 {
			t.Errorf("report returned %+v", report)
		}
		status, meta, err := m.Jobs.Job(ctx, "web", api.Query{})
		if err != nil || status.Summary.Status != api.JobStarting || len(status.Allocations) != 3 || meta.Index == 0 {
			t.Errorf("job status: %+v, %+v, %v", status, meta, err)
		}
		nodes, _, err := m.Nodes.ListNodes(ctx, api.Query{})
		if err != nil || len(nodes) != 1 || nodes[0].Running != 3 || !nodes[0].Connected ||
			nodes[0].LastContact.IsZero() {
			t.Errorf("nodes: %+v, %v", nodes, err)
		}
		logs, err := m.Jobs.Logs(ctx, status.Allocations[0].ID[:8], api.LogRequest{})
		if err != nil {
			t.Fatal(err)
		}
		if b, err := io.ReadAll(logs); err != nil || !strings.HasPrefix(string(b), "log of ") {
			t.Errorf("logs: %q, %v", b, err)
		}
		logs.Close()
		cubetest.WantCode(t, m.Jobs.PurgeJob(ctx, "web", api.WriteMeta{}), api.CodeConflict) // it is running
		if _, err := m.Jobs.StopJob(ctx, "web", api.StopRequest{}, api.WriteMeta{}); err != nil {
			t.Fatal(err)
		}
		cubetest.WantCode(t, m.Jobs.PurgeJob(ctx, "web", api.WriteMeta{}), api.CodeConflict) // it is still stopping
		stops := <-polled
		if len(stops.Assignments) != 3 || len(stops.Specs) != 0 || stops.Assignments[0].Desired != api.DesiredStop {
			t.Errorf("poll after the stop returned %+v", stops)
		}
		health, err := m.Membership.Health(ctx)
		if err != nil || !health.Leading || health.Leader != "s1" {
			t.Errorf("health: %+v, %v", health, err)
		}
	})
}

func TestLeaderFails(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := cubetest.Empty(t)
		servers := c.StartThree()
		leader := cubetest.LeaderOf(servers...)
		for i := range 10 {
			leader.Register(cubetest.Job(fmt.Sprintf("job-%d", i), 1))
		}
		var others []*cubetest.Server
		for _, m := range servers {
			if m != leader {
				others = append(others, m)
			}
		}
		_, err := others[0].Jobs.RegisterJobs(cubetest.AsOwner(), api.Submission{Job: cubetest.Job("x", 1)},
			api.WriteMeta{})
		cubetest.WantCode(t, err, api.CodeNotLeader)
		_, _, err = others[0].Jobs.ListJobs(cubetest.AsOwner(), api.Query{})
		cubetest.WantCode(t, err, api.CodeNotLeader)

		start := time.Now()
		leader.Crash()
		next := cubetest.LeaderOf(others...)
		next.Register(cubetest.Job("after", 1))
		if took := time.Since(start); took > 3*time.Second {
			t.Errorf("the first write after the failure took %s", took)
		}
		jobs, _, err := next.Jobs.ListJobs(cubetest.AsOwner(), api.Query{})
		if err != nil || len(jobs) != 11 {
			t.Errorf("%d of 11 confirmed jobs are left (%v)", len(jobs), err)
		}
		others[0].Until("up to date", func(s *fsm.Snapshot) bool { return s.Job("after") != nil })
		stale, meta, err := others[0].Jobs.ListJobs(cubetest.AsOwner(), api.Query{Stale: true})
		if err != nil || !meta.Stale || len(stale) != 11 {
			t.Errorf("stale read: %d jobs, %+v, %v", len(stale), meta, err)
		}
		// Restart the killed server with its data directory.
		leader.Return()
		leader.Until("up to date", func(s *fsm.Snapshot) bool { return s.Job("after") != nil })
	})
}

// TestPartitions repeatedly cuts off the leader while jobs are registered. At the end, all servers must have all
// confirmed jobs and identical states.
func TestPartitions(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		const rounds = 10
		ctx := cubetest.AsOwner()
		c := cubetest.Empty(t)
		servers := c.StartThree()
		var acknowledged []string
		for round := range rounds {
			leader := cubetest.LeaderOf(servers...)
			c.Net.Partition([]string{leader.IP})
			_, err := leader.Jobs.RegisterJobs(ctx, api.Submission{Job: cubetest.Job(fmt.Sprintf("lost-%d", round), 1)},
				api.WriteMeta{})
			if err == nil {
				t.Errorf("round %d: a leader without a majority confirmed a write", round)
			}
			if _, _, err := leader.Jobs.ListJobs(ctx, api.Query{}); err == nil {
				t.Errorf("round %d: a leader without a majority answered a read", round)
			}
			var others []*cubetest.Server
			for _, m := range servers {
				if m != leader {
					others = append(others, m)
				}
			}
			name := fmt.Sprintf("kept-%d", round)
			cubetest.LeaderOf(others...).Register(cubetest.Job(name, 1))
			acknowledged = append(acknowledged, name)
			c.Net.Heal()
		}
		last := cubetest.LeaderOf(servers...)
		last.Register(cubetest.Job("last", 1))
		synctest.Wait()
		time.Sleep(5 * time.Second) // virtual time, so that all servers catch up
		want := last.Snapshot()
		for _, name := range acknowledged {
			if want.Job(name) == nil {
				t.Errorf("confirmed job %s is lost", name)
			}
		}
		for _, m := range servers {
			if s := m.Snapshot(); s.Fingerprint() != want.Fingerprint() {
				t.Errorf("the state of server %s at index %d differs from the leader's at %d", m.ID(), s.Index(),
					want.Index())
			}
		}
	})
}

// TestReplaceServer starts a server with an empty data directory at the address of a failed one. It must replace the
// failed server.
func TestReplaceServer(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := cubetest.Empty(t)
		first := c.StartServer(1, "a")
		if err := errors.Join(cubetest.LeaderOf(first).Invite("b"), first.Invite("c"), first.Invite("d")); err != nil {
			t.Fatal(err)
		}
		second := c.StartServer(2, "b", cubetest.Joining)
		third := c.StartServer(3, "c", cubetest.Joining)
		voters := func(m *cubetest.Server) string {
			peers, err := m.Membership.RaftPeers(cubetest.AsOwner())
			if err != nil {
				t.Fatal(err)
			}
			var out []string
			for _, p := range peers {
				for _, label := range []string{"a", "b", "c", "d"} {
					if p.Voter && p.ID == c.Credentials(label).Self().ID {
						out = append(out, label)
					}
				}
			}
			slices.Sort(out)
			return strings.Join(out, " ")
		}
		waitVoters := func(m *cubetest.Server, want string) {
			t.Helper()
			for end := time.Now().Add(time.Minute); voters(m) != want; time.Sleep(100 * time.Millisecond) {
				if time.Now().After(end) {
					t.Fatalf("voters are %q, want %q", voters(m), want)
				}
			}
		}
		start := time.Now()
		waitVoters(first, "a b c")
		if took := time.Since(start); took < 10*time.Second {
			t.Errorf("new servers became voters after %s, want at least 10s", took)
		}
		third.Crash()
		c.Net.Restart(third.IP)
		c.StartServer(3, "d", cubetest.Joining)
		waitVoters(first, "a b d")
		waitVoters(second, "a b d")
		cubetest.WantCode(t, first.Invite("c"), api.CodeForbidden)
	})
}

func TestLeaveKeepsMajority(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		ctx := cubetest.AsOwner()
		c := cubetest.Empty(t)
		servers := c.StartThree()
		leader := cubetest.LeaderOf(servers...)
		var others []*cubetest.Server
		for _, m := range servers {
			if m != leader {
				others = append(others, m)
			}
		}
		lost, other := others[0], others[1]
		other.Until("up to date", func(s *fsm.Snapshot) bool { return s.ClusterID() != "" })
		lost.Crash()
		for alive(leader, lost.ID()) || alive(other, lost.ID()) {
			time.Sleep(time.Second)
		}
		cubetest.WantCode(t, leader.Membership.Leave(ctx), api.CodeForbidden)
		cubetest.WantCode(t, other.Membership.Leave(ctx), api.CodeForbidden)
		cubetest.WantCode(t, leader.Membership.RemovePeer(ctx, other.ID(), api.ServerRemoval{}, api.WriteMeta{}),
			api.CodeForbidden)
		if _, self, _ := leader.Replica.LeaderInfo(); !self {
			t.Error("the leader transferred leadership although it could not leave")
		}
		if err := leader.Membership.RemovePeer(ctx, lost.ID(), api.ServerRemoval{}, api.WriteMeta{}); err != nil {
			t.Errorf("failed to remove a dead server: %v", err)
		}
		if err := other.Membership.Leave(ctx); err != nil {
			t.Errorf("failed to leave: %v", err)
		}
		leader.Register(cubetest.Job("without", 1))
	})
}

// alive reports whether this server sees another one as alive.
func alive(m *cubetest.Server, id string) bool {
	o, ok := m.Roster.Server(id)
	return ok && o.Status == api.MemberAlive
}

func TestEmptyLogIsRejected(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := cubetest.Empty(t)
		m := c.StartServer(1, "s1")
		dir := m.Config.DataDir
		cubetest.LeaderOf(m).Register(cubetest.Job("web", 1))
		if err := m.Stop(); err != nil {
			t.Fatal(err)
		}
		if err := os.Truncate(filepath.Join(dir, "raft.db"), 0); err != nil {
			t.Fatal(err)
		}
		err := m.TryStart()
		if err == nil || !strings.Contains(err.Error(), "is empty") {
			t.Errorf("empty raft.db: got error %v", err)
		}
		if _, err := replica.Recover(dir, hclog.NewNullLogger()); err == nil {
			t.Error("Recover accepted an empty raft.db")
		}
	})
}

// TestDevServerIsAlone checks that a -dev server rejects other servers.
func TestDevServerIsAlone(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := cubetest.Empty(t)
		m := c.StartServer(1, "s1", cubetest.Dev)
		cubetest.LeaderOf(m)
		other := c.StartServer(2, "s2", cubetest.Joining)
		err := m.Invite("s2")
		if err == nil || !strings.Contains(err.Error(), "-dev") {
			t.Errorf("a -dev server accepted another server: %v", err)
		}
		time.Sleep(time.Minute)
		if peers, err := m.Membership.RaftPeers(cubetest.AsOwner()); err != nil || len(peers) != 1 {
			t.Errorf("servers are %+v, %v", peers, err)
		}
		_, err = other.Membership.Health(cubetest.AsOwner())
		cubetest.WantCode(t, err, api.CodeNoLeader)
	})
}
