package server

import (
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"cube/agent/server/dispatcher"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/rpc"
	"cube/internal/memnet"
)

// TestServerBehindNode checks that a server waits if its state is older than what the node has seen, and then sends the
// node to another server.
func TestServerBehindNode(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newCluster(t)
		m := c.start(1, "s1", t.TempDir(), nil)
		leaderOf(m)
		n := c.node(1)
		n.connect(m)
		n.register(m)
		ctx, row := asOwner(), n.row
		seen := m.Snapshot().Index() + 1

		registered := make(chan *rpc.RegistrationAnswer, 1)
		go func() {
			resp, err := m.Register(ctx, &rpc.Registration{Node: &row, Index: seen})
			if err != nil {
				t.Error(err)
			}
			registered <- resp
		}()
		time.Sleep(time.Second)
		synctest.Wait()
		select {
		case <-registered:
			t.Fatal("the registration was answered from an older state")
		default:
		}
		m.register(job("web", 1))
		if resp := <-registered; resp.Index < seen {
			t.Errorf("answered at index %d, but the node has seen %d", resp.Index, seen)
		}

		seen = m.Snapshot().Index() + 100
		_, err := m.Register(ctx, &rpc.Registration{Node: &row, Index: seen})
		wantCode(t, err, api.CodeUnavailable)
		_, err = m.Poll(ctx, &rpc.PollRequest{Node: row.ID, Incarnation: row.Incarnation, Seen: seen})
		wantCode(t, err, api.CodeUnavailable)
		// An index from another epoch is ignored.
		if _, err := m.Register(ctx, &rpc.Registration{Node: &row, Epoch: 7, Index: seen}); err != nil {
			t.Error(err)
		}
	})
}

// TestLostAnswerIsRepeated checks that the server resends a response if the node's next poll shows that it was lost.
func TestLostAnswerIsRepeated(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newCluster(t)
		m := c.start(1, "s1", t.TempDir(), nil)
		leaderOf(m)
		n := c.node(1)
		n.connect(m)
		n.register(m)
		m.register(job("web", 3))
		m.until("placed", func(s *fsm.Snapshot) bool { return s.Summary("web").Counts.Pending == 3 })
		first := n.poll()
		n.index = 0
		if again := n.poll(); len(again.Assignments) != 3 {
			t.Errorf("from index 0: got %d assignments, want 3", len(again.Assignments))
		}
		known := n.index
		m.register(job("db", 2))
		m.until("placed", func(s *fsm.Snapshot) bool { return s.Summary("db").Counts.Pending == 2 })
		n.run(m, first.Assignments)
		if got := n.poll().Assignments; len(got) != 2 || got[0].Job != "db" {
			t.Errorf("got %+v, want only the new assignments", got)
		}
		dbs := func(list []api.Assignment) (n int) {
			for _, a := range list {
				if a.Job == "db" {
					n++
				}
			}
			return n
		}
		n.index = known // as if the response had been lost
		if got := n.poll().Assignments; dbs(got) != 2 {
			t.Errorf("second poll: got %+v", got)
		}
		n.disconnect()
		n.connect(m)
		n.index = known
		if got := n.poll().Assignments; dbs(got) != 2 {
			t.Errorf("after a reconnect: got %+v", got)
		}
	})
}

// TestLeaderRedirectsNodes checks that nodes that poll the leader are soon sent to other servers, even if nothing else
// has changed. Nodes that poll a follower are not.
func TestLeaderRedirectsNodes(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newCluster(t)
		servers := c.three()
		leader := leaderOf(servers...)
		follower := servers[0]
		if follower == leader {
			follower = servers[1]
		}
		here, there := c.node(1), c.node(2)
		here.connect(leader)
		there.connect(follower)
		here.register(leader)
		there.register(leader)
		for _, n := range []*node{here, there} {
			n.index = leader.Snapshot().Index()
		}
		for i := range 400 { // more sessions than the leader should have
			remove := follower.Registry().Add(fmt.Sprint(i), 1, noLink{})
			defer remove()
		}
		start := time.Now()
		resp := make(chan *rpc.PollAnswer, 1)
		go func() { resp <- there.poll() }()
		if got := here.poll(); !got.Redirect || time.Since(start) > 20*time.Second {
			t.Errorf("the leader answered after %s: %+v", time.Since(start), got)
		}
		if got := <-resp; got.Redirect || got.Avoid != leader.cfg.Advertise || time.Since(start) < dispatcher.PollWait {
			t.Errorf("the follower answered after %s: %+v", time.Since(start), got)
		}
	})
}

// noLink is a session that is never used.
type noLink struct{}

func (noLink) Transport() http.RoundTripper { return nil }
func (noLink) Probe()                       {}
func (noLink) Close() error                 { return nil }
