package routing

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

func TestPacingDelaysChangesButNotNewNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t, 1)
		s.submit("web", task("web", 1, port("http", 80)))
		first := s.follow(0, "web")
		has := []rpc.FollowedName{{Name: "web", Version: first.service().Version}}
		first.Pace(time.Second)
		start := time.Now()
		node := &client{s: s, node: first.node, Call: s.Begin("n0")}
		if _, _, err := first.Changes(t.Context(), first.node, false); api.CodeOf(err) != api.CodeBusy {
			t.Errorf("the replaced call returned %v", err)
		}
		if err := node.Subscribe(t.Context(), has); err != nil || node.service() != nil {
			t.Fatalf("an unchanged name returned %v, %v", node.latest, err)
		}
		s.start(0, 1, 1)
		s.sync()
		if len(node.service().Endpoints) != 1 || time.Since(start) != time.Second {
			t.Errorf("got %+v after %s", node.latest, time.Since(start))
		}
		node.Pace(time.Second)
		if s.follow(0, "new").service() == nil || time.Since(start) != time.Second {
			t.Error("a new name had to wait")
		}
	})
}

func TestHostileNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const instances = 5000
		s := newServer(t, 1)
		s.submit("web", task("web", instances, port("http", 80)))
		s.start(0, instances, 1)
		start, answers := time.Now(), 0
		for round := range 3 {
			var names []rpc.FollowedName
			for i := range rpc.MaxFollowedNames / 2 {
				names = append(names, rpc.FollowedName{Name: fmt.Sprintf("%d.web.web", round*1000+i)},
					rpc.FollowedName{Name: fmt.Sprintf("random-%d-%d", round, i)})
			}
			call := s.Begin("n0")
			if err := call.Subscribe(t.Context(), names); err != nil {
				t.Fatal(err)
			}
			for left := len(names); left > 0; answers++ {
				<-call.Changed()
				changes, _, _ := call.Changes(t.Context(), testNode(0), false)
				left -= len(changes)
			}
			call.Close()
		}
		if took := time.Since(start); took < time.Second || answers < 6 || len(s.jobs) > rpc.MaxFollowedNames {
			t.Errorf("%d answers took %s and left %d jobs in the cache", answers, took, len(s.jobs))
		}
		start = time.Now()
		other := s.follow(1, "web")
		if other.service() == nil || time.Since(start) > 0 {
			t.Error("another node had to wait")
		}
		other.Close()
		s.sweep(time.Now().Add(sweepInterval))
		if n := len(s.jobs) + len(s.listed) + len(s.followers); n > 0 {
			t.Errorf("%d entries are left after all nodes have gone", n)
		}
	})
}

func TestCacheThatFellBehindStartsOver(t *testing.T) {
	s := newServer(t, 1)
	s.submit("web", task("web", 1000, port("http", 80)))
	ids := s.start(0, 1000, 1)
	node := s.follow(0, "0.web.web")
	node.service()
	s.report(api.HealthUnknown, ids[0])
	for range 70 {
		s.report(api.HealthHealthy, ids[1:]...)
	}
	if got := node.service().Endpoints; len(got) != 1 || got[0].State != model.EndpointUnready {
		t.Errorf("got %+v", got)
	}
}

func TestLostEndpointDoesNotWaitForOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t, 1)
		s.submit("web", task("web", 3, port("http", 80)))
		node := s.follow(0, "web")
		node.service()
		node.urgent = false // as in the node's next call
		node.Gather(time.Second)
		start := time.Now()
		ids := s.start(0, 2, 1)
		s.report(api.HealthUnknown, ids[1])
		s.sync()
		if len(node.service().Endpoints) != 1 || time.Since(start) != time.Second {
			t.Errorf("got %+v after %s", node.latest, time.Since(start))
		}
		start = time.Now()
		node.Pace(time.Second)
		s.report(api.HealthHealthy, ids[1])
		s.sync()
		time.AfterFunc(200*time.Millisecond, func() {
			s.reportPhase(api.PhaseFailed, api.HealthUnknown, ids[0])
			s.mu.Lock()
			defer s.mu.Unlock()
			s.sync()
		})
		got := node.service().Endpoints
		if len(got) != 1 || got[0].ID != ids[1] || time.Since(start) != 200*time.Millisecond {
			t.Errorf("got %+v after %s", got, time.Since(start))
		}
	})
}

// TestLostChangesWakeEveryCall covers a cluster's first edge, whose registration races with its first call.
func TestLostChangesWakeEveryCall(t *testing.T) {
	s := newServer(t, 1)
	call, edge := s.Begin("n0"), testNode(0)
	edge.Edge = &api.EdgeInfo{}
	s.apply(&fsm.RegisterNode{Node: edge, Ready: true})
	s.sync()
	select {
	case <-call.Changed():
	default:
		t.Error("the call sleeps until its timeout")
	}
}
