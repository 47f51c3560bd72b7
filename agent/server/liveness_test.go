package server

import (
	"context"
	"slices"
	"testing"
	"time"

	"cube/agent/server/nodes"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/rpc"
	"cube/internal/memnet"
)

// TestNodeFails checks that a failed node's instances move to another node after the grace period. When the node comes
// back, it must stop its old instances.
func TestNodeFails(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newCluster(t)
		servers := c.three()
		leader := leaderOf(servers...)
		var follower *member
		for _, m := range servers {
			if m != leader {
				follower = m
			}
		}
		one, two := c.node(1), c.node(2)
		one.connect(follower) // so the leader learns of this session from the follower
		one.register(leader)
		leader.register(job("web", 2))
		before := one.poll()
		one.run(leader, before.Assignments)
		two.connect(leader)
		two.register(leader)

		for _, ok := leader.SessionServer(one.row.ID); !ok; _, ok = leader.SessionServer(one.row.ID) {
			<-leader.Directory(leader.Leadership()).Changed.Wait()
		}
		logs, err := leader.Logs(asOwner(),
			leader.Snapshot().Text().Format(before.Assignments[0].ID), api.LogRequest{})
		if err != nil {
			t.Fatalf("logs through the follower: %v", err)
		}
		logs.Close()
		used, err := leader.Usage(asOwner(),
			api.UsageQuery{Jobs: []string{"web"}, Nodes: []string{one.row.ID}})
		if err != nil || len(used.Instances) != 2 || used.Instances[1].Memory != 20 ||
			used.Instances[1].Reserved.CPU == 0 || len(used.Silent) > 0 {
			t.Fatalf("usage through the follower: %+v, %v", used, err)
		}

		start := time.Now()
		one.disconnect()
		c.board.setStatus(one.row.ID, api.MemberFailed)
		after := two.poll()
		if took := time.Since(start); len(after.Assignments) != 2 || took < nodes.DefaultNodeGrace ||
			took > nodes.DefaultNodeGrace+2*time.Second {
			t.Errorf("%d instances moved after %s, want 2 after the grace period", len(after.Assignments), took)
		}
		_, err = leader.Logs(asOwner(), leader.Snapshot().Text().Format(before.Assignments[0].ID),
			api.LogRequest{})
		wantCode(t, err, api.CodeUnavailable)
		_, err = leader.Usage(asOwner(), api.UsageQuery{Jobs: []string{"nothing"}})
		wantCode(t, err, api.CodeNotFound)

		c.board.setStatus(one.row.ID, api.MemberAlive)
		one.connect(follower)
		for polls := 0; !one.poll().Register; polls++ { // the follower may be a moment behind
			if polls == 3 {
				t.Fatal("a node that was declared down is not told to register")
			}
		}
		resp := one.register(leader,
			rpc.InventoryItem{ID: before.Assignments[0].ID, Phase: api.PhaseRunning},
			rpc.InventoryItem{ID: api.MakeID(9, 9), Phase: api.PhaseRunning})
		if resp.Ready || resp.Directives[0] != api.DirectiveStop || resp.Directives[1] != api.DirectiveUnknown {
			t.Errorf("registration returned %+v", resp)
		}
		if _, err := leader.Report(context.Background(),
			&rpc.Report{Node: one.row.ID, Incarnation: 1, Ready: true}); err != nil {
			t.Fatal(err)
		}
		if got := leader.Snapshot().Node(one.row.ID).Status; got != api.NodeReady {
			t.Errorf("the node is %s, want ready", got)
		}
	})
}

// TestDisconnectedNode checks that a node whose session is lost, but which gossip still sees, goes down only after
// nodes.DefaultDisconnectAfter.
func TestDisconnectedNode(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newCluster(t)
		m := c.start(1, "s1", t.TempDir(), nil)
		leaderOf(m)
		n := c.node(1)
		n.connect(m)
		n.register(m)
		m.until("connected", func(*fsm.Snapshot) bool {
			_, ok := m.SessionServer(n.row.ID)
			return ok
		})
		start := time.Now()
		n.disconnect()
		m.until("down", func(s *fsm.Snapshot) bool { return s.Node(n.row.ID).Status == api.NodeDown })
		if took := time.Since(start); took < nodes.DefaultDisconnectAfter ||
			took > nodes.DefaultDisconnectAfter+2*time.Second {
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
		"on another machine": {1, false, nodes.DefaultDisconnectAfter}, // It may be looking for a server.
	} {
		t.Run(name, func(t *testing.T) {
			memnet.Bubble(t, func(t *testing.T) {
				c := newCluster(t)
				servers := c.three()
				leader := leaderOf(servers...)
				i := slices.Index(servers, leader) + test.afterLeader
				lost, survivor := servers[i%3], servers[(i+1)%3]
				n := c.node(1)
				n.connect(lost)
				n.register(leader)
				time.Sleep(time.Minute)
				if test.sameAgent {
					lost.cfg.Membership.Update(func(m *api.Member) { m.NodeID = n.row.ID })
				} else {
					c.board.setStatus(n.row.ID, api.MemberFailed)
				}
				start := time.Now()
				lost.kill()
				survivor.until("down", func(s *fsm.Snapshot) bool { return s.Node(n.row.ID).Status == api.NodeDown })
				if took := time.Since(start); took < test.want-3*time.Second || took > test.want+8*time.Second {
					t.Errorf("the node went down after %s, want about %s", took, test.want)
				}
			})
		})
	}
}
