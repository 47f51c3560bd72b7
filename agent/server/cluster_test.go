package server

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

	"go.uber.org/goleak"

	"cube/agent/server/replica"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/rpc"
	"cube/internal/memnet"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// TestOneServer runs a whole cluster in one process: a server bootstraps, a node registers, and a job is placed,
// polled, reported and read.
func TestOneServer(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		ctx := asOwner()
		c := newCluster(t)
		m := c.start(1, "s1", t.TempDir(), func(cfg *Config) { cfg.Dev = true })
		leaderOf(m)
		n := c.node(1)
		n.connect(m)
		resp := n.register(m)
		if !resp.Ready || resp.ClusterID == "" || len(resp.Servers) != 1 {
			t.Errorf("registration returned %+v", resp)
		}
		registered := m.register(job("web", 3))
		if len(registered.Jobs) != 1 || !registered.Jobs[0].Changed || registered.Jobs[0].Evaluation == "" {
			t.Errorf("submission returned %+v", registered)
		}
		poll := n.poll()
		if len(poll.Assignments) != 3 || len(poll.Specs) != 1 || poll.Register {
			t.Fatalf("poll returned %+v", poll)
		}
		// The node's own reports do not end a poll, which blocks until something else changes.
		polled := make(chan *rpc.PollAnswer, 1)
		go func() { polled <- n.poll() }()
		synctest.Wait()
		report := n.run(m, poll.Assignments)
		if len(report.Unknown) > 0 || report.Spacing != 0 {
			t.Errorf("report returned %+v", report)
		}
		status, meta, err := m.Job(ctx, "web", api.Query{})
		if err != nil || status.Summary.Status != api.JobStarting || len(status.Allocations) != 3 || meta.Index == 0 {
			t.Errorf("job status: %+v, %+v, %v", status, meta, err)
		}
		nodes, _, err := m.ListNodes(ctx, api.Query{})
		if err != nil || len(nodes) != 1 || nodes[0].Running != 3 || !nodes[0].Connected ||
			nodes[0].LastContact.IsZero() {
			t.Errorf("nodes: %+v, %v", nodes, err)
		}
		logs, err := m.Logs(ctx, status.Allocations[0].ID[:8], api.LogRequest{})
		if err != nil {
			t.Fatal(err)
		}
		if b, err := io.ReadAll(logs); err != nil || !strings.HasPrefix(string(b), "log of ") {
			t.Errorf("logs: %q, %v", b, err)
		}
		logs.Close()
		wantCode(t, m.PurgeJob(ctx, "web", api.WriteMeta{}), api.CodeConflict) // it is running
		if _, err := m.StopJob(ctx, "web", api.StopRequest{}, api.WriteMeta{}); err != nil {
			t.Fatal(err)
		}
		wantCode(t, m.PurgeJob(ctx, "web", api.WriteMeta{}), api.CodeConflict) // it is still stopping
		stops := <-polled
		if len(stops.Assignments) != 3 || len(stops.Specs) != 0 || stops.Assignments[0].Desired != api.DesiredStop {
			t.Errorf("poll after the stop returned %+v", stops)
		}
		health, err := m.Health(ctx)
		if err != nil || !health.Leading || health.Leader != "server-1" {
			t.Errorf("health: %+v, %v", health, err)
		}
	})
}

func TestLeaderFails(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newCluster(t)
		servers := c.three()
		leader := leaderOf(servers...)
		for i := range 10 {
			leader.register(job(fmt.Sprintf("job-%d", i), 1))
		}
		var others []*member
		for _, m := range servers {
			if m != leader {
				others = append(others, m)
			}
		}
		_, err := others[0].RegisterJobs(asOwner(), api.Submission{Job: job("x", 1)}, api.WriteMeta{})
		wantCode(t, err, api.CodeNotLeader)
		_, _, err = others[0].ListJobs(asOwner(), api.Query{})
		wantCode(t, err, api.CodeNotLeader)

		start := time.Now()
		leader.kill()
		next := leaderOf(others...)
		next.register(job("after", 1))
		if took := time.Since(start); took > 3*time.Second {
			t.Errorf("the first write after the failure took %s", took)
		}
		jobs, _, err := next.ListJobs(asOwner(), api.Query{})
		if err != nil || len(jobs) != 11 {
			t.Errorf("%d of 11 confirmed jobs are left (%v)", len(jobs), err)
		}
		others[0].until("up to date", func(s *fsm.Snapshot) bool { return s.Job("after") != nil })
		stale, meta, err := others[0].ListJobs(asOwner(), api.Query{Stale: true})
		if err != nil || !meta.Stale || len(stale) != 11 {
			t.Errorf("stale read: %d jobs, %+v, %v", len(stale), meta, err)
		}
		// Restart the killed server with its data directory.
		c.net.Restart(leader.ip)
		back := c.start(1+slices.Index(servers, leader), leader.cfg.ID, leader.dir, func(cfg *Config) {
			cfg.Joining = true
		})
		back.until("up to date", func(s *fsm.Snapshot) bool { return s.Job("after") != nil })
	})
}

// TestPartitions repeatedly cuts off the leader while jobs are registered. At the end, all servers must have all
// confirmed jobs and identical states.
func TestPartitions(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		const rounds = 10
		ctx := asOwner()
		c := newCluster(t)
		servers := c.three()
		var acknowledged []string
		for round := range rounds {
			leader := leaderOf(servers...)
			c.net.Partition([]string{leader.ip})
			_, err := leader.RegisterJobs(ctx, api.Submission{Job: job(fmt.Sprintf("lost-%d", round), 1)},
				api.WriteMeta{})
			if err == nil {
				t.Errorf("round %d: a leader without a majority confirmed a write", round)
			}
			if _, _, err := leader.ListJobs(ctx, api.Query{}); err == nil {
				t.Errorf("round %d: a leader without a majority answered a read", round)
			}
			var others []*member
			for _, m := range servers {
				if m != leader {
					others = append(others, m)
				}
			}
			name := fmt.Sprintf("kept-%d", round)
			leaderOf(others...).register(job(name, 1))
			acknowledged = append(acknowledged, name)
			c.net.Heal()
		}
		last := leaderOf(servers...)
		last.register(job("last", 1))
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
				t.Errorf("the state of server %s at index %d differs from the leader's at %d", m.cfg.ID, s.Index(),
					want.Index())
			}
		}
	})
}

// TestReplaceServer starts a server with an empty data directory at the address of a failed one. It must replace the
// failed server.
func TestReplaceServer(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newCluster(t)
		first := c.start(1, "a", t.TempDir(), nil)
		if err := errors.Join(leaderOf(first).invite("b"), first.invite("c"), first.invite("d")); err != nil {
			t.Fatal(err)
		}
		second := c.start(2, "b", t.TempDir(), func(cfg *Config) { cfg.Joining = true })
		third := c.start(3, "c", t.TempDir(), func(cfg *Config) { cfg.Joining = true })
		voters := func(m *member) string {
			peers, err := m.RaftPeers(asOwner())
			if err != nil {
				t.Fatal(err)
			}
			var out []string
			for _, p := range peers {
				for _, label := range []string{"a", "b", "c", "d"} {
					if p.Voter && p.ID == c.credentials(label).Self().ID {
						out = append(out, label)
					}
				}
			}
			slices.Sort(out)
			return strings.Join(out, " ")
		}
		waitVoters := func(m *member, want string) {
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
		third.kill()
		c.net.Restart(third.ip)
		c.start(3, "d", t.TempDir(), func(cfg *Config) { cfg.Joining = true })
		waitVoters(first, "a b d")
		waitVoters(second, "a b d")
		wantCode(t, first.invite("c"), api.CodeForbidden)
	})
}

func TestLeaveKeepsMajority(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		ctx := asOwner()
		c := newCluster(t)
		servers := c.three()
		leader := leaderOf(servers...)
		var others []*member
		for _, m := range servers {
			if m != leader {
				others = append(others, m)
			}
		}
		lost, other := others[0], others[1]
		other.until("up to date", func(s *fsm.Snapshot) bool { return s.ClusterID() != "" })
		lost.kill()
		for leader.alive(lost.cfg.ID) || other.alive(lost.cfg.ID) {
			time.Sleep(time.Second)
		}
		wantCode(t, leader.Leave(ctx), api.CodeForbidden)
		wantCode(t, other.Leave(ctx), api.CodeForbidden)
		wantCode(t, leader.RemovePeer(ctx, other.cfg.ID, api.WriteMeta{}), api.CodeForbidden)
		if _, self, _ := leader.LeaderInfo(); !self {
			t.Error("the leader transferred leadership although it could not leave")
		}
		if err := leader.RemovePeer(ctx, lost.cfg.ID, api.WriteMeta{}); err != nil {
			t.Errorf("failed to remove a dead server: %v", err)
		}
		if err := other.Leave(ctx); err != nil {
			t.Errorf("failed to leave: %v", err)
		}
		leader.register(job("without", 1))
	})
}

// alive reports whether this server sees another one as alive.
func (m *member) alive(id string) bool {
	o, ok := m.roster.Server(id)
	return ok && o.Status == api.MemberAlive
}

func TestEmptyLogIsRejected(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newCluster(t)
		dir := t.TempDir()
		m := c.start(1, "s1", dir, nil)
		leaderOf(m).register(job("web", 1))
		if err := m.halt(); err != nil {
			t.Fatal(err)
		}
		if err := os.Truncate(filepath.Join(dir, "raft.db"), 0); err != nil {
			t.Fatal(err)
		}
		_, err := c.open(1, "s1", dir, nil)
		if err == nil || !strings.Contains(err.Error(), "is empty") {
			t.Errorf("empty raft.db: got error %v", err)
		}
		if _, err := replica.Recover(dir, c.log); err == nil {
			t.Error("Recover accepted an empty raft.db")
		}
	})
}

// TestDevServerIsAlone checks that a -dev server rejects other servers.
func TestDevServerIsAlone(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newCluster(t)
		m := c.start(1, "s1", t.TempDir(), func(cfg *Config) { cfg.Dev = true })
		leaderOf(m)
		other := c.start(2, "s2", t.TempDir(), func(cfg *Config) { cfg.Joining = true })
		err := m.invite("s2")
		if err == nil || !strings.Contains(err.Error(), "-dev") {
			t.Errorf("a -dev server accepted another server: %v", err)
		}
		time.Sleep(time.Minute)
		if peers, err := m.RaftPeers(asOwner()); err != nil || len(peers) != 1 {
			t.Errorf("servers are %+v, %v", peers, err)
		}
		_, err = other.Health(asOwner())
		wantCode(t, err, api.CodeNoLeader)
	})
}
