package rebalance

import (
	"context"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/agent/server/core/loop"
	"cube/agent/server/core/loop/looptest"
	"cube/api"
	"cube/api/brief"
	"cube/fsm"
	"cube/fsm/balance"
	"cube/scheduler"
)

// rebalanceRig runs the loop in virtual time. With the spread algorithm, two of the instances belong on n2.
type rebalanceRig struct {
	*looptest.Cluster
	loop Loop
	mu   sync.Mutex // guards told
	told []string   // entries that the loop has written
}

func newRebalanceRig(t *testing.T) *rebalanceRig {
	r := &rebalanceRig{Cluster: looptest.New(t)}
	r.loop = Loop{State: loop.State{Machine: r.Machine, Now: time.Now, Logger: hclog.NewNullLogger(),
		Apply: r.commit}}
	return r
}

// commit applies an entry written by the loop.
func (r *rebalanceRig) commit(body fsm.Body) error {
	r.mu.Lock()
	r.told = append(r.told, "step")
	r.mu.Unlock()
	return r.Write(body, "leader/balancer")
}

// arrive places the moved instances, makes them healthy, and stops the old ones.
func (r *rebalanceRig) arrive() {
	r.Helper()
	for range 2 {
		r.Schedule()
		r.Report(api.HealthHealthy)
		r.Sleep(time.Second)
	}
}

// run starts the loop and returns a function that stops it.
func (r *rebalanceRig) run() (stop func()) {
	ctx, cancel := context.WithCancel(r.Context())
	done := make(chan error)
	go func() { done <- r.loop.Run(ctx) }()
	synctest.Wait()
	return func() {
		cancel()
		if err := <-done; err != nil {
			r.Errorf("Run failed: %v", err)
		}
	}
}

// want checks what the loop has written since the last call.
func (r *rebalanceRig) want(what string, entries ...string) {
	r.Helper()
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	if got, want := strings.Join(r.told, ", "), strings.Join(entries, ", "); got != want {
		r.Fatalf("%s: loop wrote %q, want %q", what, got, want)
	}
	r.told = nil
}

func (r *rebalanceRig) status(want ...string) {
	r.Helper()
	s := Status(r.Machine.Snapshot())
	got := []string{string(s.Stage)}
	for _, m := range s.Moves {
		got = append(got, m.Name+" "+m.Text)
	}
	if strings.Join(got, ", ") != strings.Join(want, ", ") {
		r.Fatalf("the status is %q, want %q", got, want)
	}
}

// begin starts a rebalance as a user.
func (r *rebalanceRig) begin(b api.RebalanceBudget) *api.RebalancePlan {
	plan, moves := Plan(r.Machine.Snapshot(), b, scheduler.Options{Algorithm: api.AlgorithmSpread})
	r.Apply(&fsm.Rebalance{Begin: &balance.Request{Budget: b, Moves: moves}})
	return plan
}

// TestPacedRebalance checks that the servers make one move every ten minutes, as the budget allows, even if the
// leader changes. When nothing is left to move, they must not write anything.
func TestPacedRebalance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const waiting = "web[1] waiting for earlier moves to finish"
		r := newRebalanceRig(t)
		stop := r.run()
		r.begin(api.RebalanceBudget{MaxMoves: 1, Per: 10 * time.Minute, MinGain: 5})
		r.want("first move starts", "step")
		r.status("moving", "web[0] not placed on n2 yet", waiting)
		r.Schedule()
		r.status("moving", "web[0] starting on n2", waiting)
		stop()
		stop = r.run()
		r.want("after a leader change")
		r.Report(api.HealthHealthy)
		r.arrive()
		r.want("first move completes", "step")
		r.status("moving", "web[0] moved", waiting)

		r.Sleep(9 * time.Minute)
		r.want("before the interval has passed")
		r.Sleep(time.Minute)
		r.want("second move starts", "step")
		r.arrive()
		r.want("second move completes", "step")
		r.status("complete", "web[0] moved", "web[1] moved")
		r.Sleep(72 * time.Hour)
		r.want("nothing is left to move")
		stop()
	})
}

func TestUnhealthyMovesAreRolledBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRebalanceRig(t)
		stop := r.run()
		r.begin(api.DefaultRebalanceBudget())
		r.want("rebalance starts", "step")
		r.Schedule()
		r.Sleep(api.DefaultHealthyDeadline)
		r.want("unhealthy move is rolled back", "step")
		r.Schedule()
		r.Report(api.HealthHealthy)
		r.Sleep(time.Second)
		r.want("rollback completes", "step")
		why := "the new instance did not become healthy on n2 within " + brief.Duration(api.DefaultHealthyDeadline)
		r.status("complete", "web[0] "+why, "web[1] "+why)
		stop()
	})
}

// TestRebalanceOnRequest checks that nothing moves until a user asks, and that cancelling lets started moves finish.
func TestRebalanceOnRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRebalanceRig(t)
		stop := r.run()
		r.Sleep(72 * time.Hour)
		r.want("without a request")
		plan := r.begin(api.DefaultRebalanceBudget())
		if plan.Summary != "2 moves" || plan.Before.Used != 1 || plan.After.Used != 2 ||
			plan.After.Fullest != plan.After.Emptiest {
			t.Errorf("unexpected plan: %+v", plan)
		}
		r.want("after a request", "step")
		r.Apply(&fsm.Rebalance{Cancel: true})
		r.arrive()
		r.want("in-flight moves complete", "step")
		r.status("cancelled", "web[0] moved", "web[1] moved")
		stop()
	})
}
