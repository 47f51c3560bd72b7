package clustertest

import (
	"context"
	"slices"
	"testing"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
	"cube/internal/test/cubetest"
	"cube/internal/test/memnet"
)

// TestNodeFails checks that a failed node's instances move to another node after the grace period. When the node comes
// back, it must stop its old instances.
func TestNodeFails(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := cubetest.Empty(t)
		servers := c.StartThree()
		leader := cubetest.LeaderOf(servers...)
		var follower *cubetest.Server
		for _, m := range servers {
			if m != leader {
				follower = m
			}
		}
		one, two := c.FakeNode(1), c.FakeNode(2)
		one.Connect(follower) // so the leader learns of this session from the follower
		one.Register(leader)
		leader.Register(cubetest.Job("web", 2))
		before := one.Poll()
		one.Run(leader, before.Assignments)
		two.Connect(leader)
		two.Register(leader)

		for _, ok := leader.Dispatcher.SessionServer(one.Row.ID); !ok; _,
			ok = leader.Dispatcher.SessionServer(one.Row.ID) {
			<-leader.Dispatcher.Directory(leader.Replica.Leadership()).Changed.Wait()
		}
		logs, err := leader.Jobs.Logs(cubetest.AsOwner(),
			leader.Snapshot().Text().Format(before.Assignments[0].ID), api.LogRequest{})
		if err != nil {
			t.Fatalf("logs through the follower: %v", err)
		}
		logs.Close()
		used, err := leader.Dispatcher.Usage(cubetest.AsOwner(),
			api.UsageQuery{Jobs: []string{"web"}, Nodes: []string{one.Row.ID}})
		if err != nil || len(used.Instances) != 2 || used.Instances[1].Memory != 20 ||
			used.Instances[1].Reserved.CPU == 0 || len(used.Silent) > 0 {
			t.Fatalf("usage through the follower: %+v, %v", used, err)
		}

		start := time.Now()
		one.Disconnect()
		one.Gossip(api.MemberFailed)
		after := two.Poll()
		if took := time.Since(start); len(after.Assignments) != 2 || took < api.DefaultNodeGrace ||
			took > api.DefaultNodeGrace+2*time.Second {
			t.Errorf("%d instances moved after %s, want 2 after the grace period", len(after.Assignments), took)
		}
		_, err = leader.Jobs.Logs(cubetest.AsOwner(), leader.Snapshot().Text().Format(before.Assignments[0].ID),
			api.LogRequest{})
		cubetest.WantCode(t, err, api.CodeUnavailable)
		_, err = leader.Dispatcher.Usage(cubetest.AsOwner(), api.UsageQuery{Jobs: []string{"nothing"}})
		cubetest.WantCode(t, err, api.CodeNotFound)

		one.Gossip(api.MemberAlive)
		one.Connect(follower)
		for polls := 0; !one.Poll().Register; polls++ { // the follower may be a moment behind
			if polls == 3 {
				t.Fatal("a node that was declared down is not told to register")
			}
		}
		resp := one.Register(leader,
			rpc.InventoryItem{ID: before.Assignments[0].ID, Phase: api.PhaseRunning},
			rpc.InventoryItem{ID: api.MakeID(9, 9), Phase: api.PhaseRunning})
		if resp.Ready || resp.Directives[0] != model.DirectiveStop || resp.Directives[1] != model.DirectiveUnknown {
			t.Errorf("registration returned %+v", resp)
		}
		if _, err := leader.Dispatcher.Report(context.Background(),
			&rpc.Report{Node: one.Row.ID, Incarnation: 1, Ready: true}); err != nil {
			t.Fatal(err)
		}
		if got := leader.Snapshot().Node(one.Row.ID).Status; got != api.NodeReady {
			t.Errorf("the node is %s, want ready", got)
		}
	})
}

// TestDisconnectedNode checks that a node whose session is lost, but which gossip still sees, goes down only after
// api.DefaultDisconnectAfter.
func TestDisconnectedNode(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := cubetest.Empty(t)
		m := c.StartServer(1, "s1")
		cubetest.LeaderOf(m)
		n := c.FakeNode(1)
		n.Connect(m)
		n.Register(m)
		m.Until("connected", func(*fsm.Snapshot) bool {
			_, ok := m.Dispatcher.SessionServer(n.Row.ID)
			return ok
		})
		start := time.Now()
		n.Disconnect()
		m.Until("down", func(s *fsm.Snapshot) bool { return s.Node(n.Row.ID).Status == api.NodeDown })
		if took := time.Since(start); took < api.DefaultDisconnectAfter ||
			took > api.DefaultDisconnectAfter+2*time.Second {
			t.Errorf("the node went down after %s", took)
		}
	})
}

// TestNodeFailsWithItsServer loses a node together with the only server that could have seen it disconnect.
func TestNodeFailsWithItsServer(t *testing.T) {
	for name, test := range map[string]struct {
		afterLeader int
		sameAgent   bool
		want        time.Duration
	}{
		"on the leader":      {0, true, 10 * time.Second},
		"on a follower":      {1, true, 10 * time.Second},
		"on another machine": {1, false, api.DefaultDisconnectAfter}, // It may be looking for a server.
	} {
		t.Run(name, func(t *testing.T) {
			memnet.Bubble(t, func(t *testing.T) {
				c := cubetest.Empty(t)
				servers := c.StartThree()
				leader := cubetest.LeaderOf(servers...)
				i := slices.Index(servers, leader) + test.afterLeader
				lost, survivor := servers[i%3], servers[(i+1)%3]
				n := c.FakeNode(1)
				n.Connect(lost)
				n.Register(leader)
				if test.sameAgent {
					lost.Config.Membership.Update(func(m *api.Member) { m.NodeID = n.Row.ID })
				}
				time.Sleep(time.Minute)
				if !test.sameAgent {
					n.Gossip(api.MemberFailed)
				}
				start := time.Now()
				lost.Crash()
				survivor.Until("down", func(s *fsm.Snapshot) bool { return s.Node(n.Row.ID).Status == api.NodeDown })
				if took := time.Since(start); took < test.want-3*time.Second || took > test.want+8*time.Second {
					t.Errorf("the node went down after %s, want about %s", took, test.want)
				}
			})
		})
	}
}
