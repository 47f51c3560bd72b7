package clustertest

import (
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"cube/agent/server/core/dispatcher"
	"cube/api"
	"cube/fsm"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
	"cube/internal/test/cubetest"
	"cube/internal/test/memnet"
)

// TestServerBehindNode checks that a server waits if its state is older than what the node has seen, and then sends the
// node to another server.
func TestServerBehindNode(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := cubetest.Empty(t)
		m := c.StartServer(1, "s1")
		cubetest.LeaderOf(m)
		n := c.FakeNode(1)
		n.Connect(m)
		n.Register(m)
		ctx, row := cubetest.AsOwner(), n.Row
		seen := m.Snapshot().Index() + 1

		registered := make(chan *rpc.RegistrationAnswer, 1)
		go func() {
			resp, err := m.Dispatcher.Register(ctx, &rpc.Registration{Node: &row, Index: seen})
			if err != nil {
				t.Error(err)
			}
			registered <- resp
		}()
		synctest.Sleep(time.Second)
		select {
		case <-registered:
			t.Fatal("the registration was answered from an older state")
		default:
		}
		m.Register(cubetest.Job("web", 1))
		if resp := <-registered; resp.Index < seen {
			t.Errorf("answered at index %d, but the node has seen %d", resp.Index, seen)
		}

		seen = m.Snapshot().Index() + 100
		_, err := m.Dispatcher.Register(ctx, &rpc.Registration{Node: &row, Index: seen})
		cubetest.WantCode(t, err, api.CodeUnavailable)
		_, err = m.Dispatcher.Poll(ctx, &rpc.PollRequest{Node: row.ID, Incarnation: row.Incarnation, Seen: seen})
		cubetest.WantCode(t, err, api.CodeUnavailable)
		// An index from another epoch is ignored.
		if _, err := m.Dispatcher.Register(ctx, &rpc.Registration{Node: &row, Epoch: 7, Index: seen}); err != nil {
			t.Error(err)
		}
	})
}

// TestLostAnswerIsRepeated checks that the server resends a response if the node's next poll shows that it was lost.
func TestLostAnswerIsRepeated(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := cubetest.Empty(t)
		m := c.StartServer(1, "s1")
		cubetest.LeaderOf(m)
		n := c.FakeNode(1)
		n.Connect(m)
		n.Register(m)
		m.Register(cubetest.Job("web", 3))
		m.Until("placed", func(s *fsm.Snapshot) bool { return s.Summary("web").Counts.Pending == 3 })
		first := n.Poll()
		n.Index = 0
		if again := n.Poll(); len(again.Assignments) != 3 {
			t.Errorf("from index 0: got %d assignments, want 3", len(again.Assignments))
		}
		known := n.Index
		m.Register(cubetest.Job("db", 2))
		m.Until("placed", func(s *fsm.Snapshot) bool { return s.Summary("db").Counts.Pending == 2 })
		n.Run(m, first.Assignments)
		if got := n.Poll().Assignments; len(got) != 2 || got[0].Job != "db" {
			t.Errorf("got %+v, want only the new assignments", got)
		}
		dbs := func(list []model.Assignment) (n int) {
			for _, a := range list {
				if a.Job == "db" {
					n++
				}
			}
			return n
		}
		n.Index = known // as if the response had been lost
		if got := n.Poll().Assignments; dbs(got) != 2 {
			t.Errorf("second poll: got %+v", got)
		}
		n.Disconnect()
		n.Connect(m)
		n.Index = known
		if got := n.Poll().Assignments; dbs(got) != 2 {
			t.Errorf("after a reconnect: got %+v", got)
		}
	})
}

// TestLeaderRedirectsNodes checks that nodes that poll the leader are soon sent to other servers, even if nothing else
// has changed. Nodes that poll a follower are not.
func TestLeaderRedirectsNodes(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := cubetest.Empty(t)
		servers := c.StartThree()
		leader := cubetest.LeaderOf(servers...)
		follower := servers[0]
		if follower == leader {
			follower = servers[1]
		}
		here, there := c.FakeNode(1), c.FakeNode(2)
		here.Connect(leader)
		there.Connect(follower)
		here.Register(leader)
		there.Register(leader)
		for _, n := range []*cubetest.FakeNode{here, there} {
			n.Index = leader.Snapshot().Index()
		}
		for i := range 400 { // more sessions than the leader should have
			remove := follower.Dispatcher.Registry().Add(fmt.Sprint(i), 1, noLink{})
			defer remove()
		}
		start := time.Now()
		resp := make(chan *rpc.PollAnswer, 1)
		go func() { resp <- there.Poll() }()
		if got := here.Poll(); !got.Redirect || time.Since(start) > 20*time.Second {
			t.Errorf("the leader answered after %s: %+v", time.Since(start), got)
		}
		if got := <-resp; got.Redirect || got.Avoid != leader.Config.Advertise ||
			time.Since(start) < dispatcher.PollWait {
			t.Errorf("the follower answered after %s: %+v", time.Since(start), got)
		}
	})
}

// noLink is a session that is never used.
type noLink struct{}

func (noLink) Transport() http.RoundTripper { return nil }
func (noLink) Probe()                       {}
func (noLink) Close() error                 { return nil }
