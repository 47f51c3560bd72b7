package rebalance

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/agent/server/loop"
	"cube/agent/server/loop/looptest"
	"cube/api"
	"cube/api/brief"
	"cube/fsm"
	"cube/fsm/balance"
	"cube/scheduler"
)

// rebalanceRig runs the loop in virtual time. With the spread algorithm, two of the instances belong on n2.
type rebalanceRig struct {
	*looptest.Cluster
	loop  Loop
	mu    sync.Mutex // guards the fields below
	told  []string   // entries that the loop has written
	first func()     // called before the loop's next entry is applied
}

func newRebalanceRig(t *testing.T, auto *api.RebalanceBudget) *rebalanceRig {
	r := &rebalanceRig{Cluster: looptest.New(t)}
	r.loop = Loop{State: loop.State{Machine: r.Machine, Now: time.Now, Logger: hclog.NewNullLogger(),
		Apply: r.commit}, Auto: auto, Quiet: new(QuietHours),
		Options: func(time.Time) scheduler.Options { return scheduler.Options{Algorithm: api.AlgorithmSpread} }}
	return r
}

// commit applies an entry written by the loop.
func (r *rebalanceRig) commit(body fsm.Body) error {
	b := body.(*fsm.Rebalance)
	what := "step"
	if b.Begin != nil {
		what = fmt.Sprintf("begin %d", len(b.Begin.Moves))
	}
	r.mu.Lock()
	first := r.first
	r.first = nil
	r.told = append(r.told, what)
	r.mu.Unlock()
	if first != nil {
		first()
	}
	return r.Write(b, "leader/balancer")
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

var tenMinutes = api.RebalanceBudget{MaxMoves: 1, Per: 10 * time.Minute, MinGain: 5}

// TestAutomaticRebalance checks that the servers make one move every ten minutes, as the budget allows, even if the
// leader changes. When nothing is left to move, they must not write anything.
func TestAutomaticRebalance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRebalanceRig(t, &tenMinutes)
		stop := r.run()
		r.Sleep(10*time.Minute - time.Second)
		r.want("a new leader waits")
		r.Sleep(time.Second)
		r.want("first rebalance starts within the budget", "begin 1", "step")
		if s := Status(r.Machine.Snapshot()); !s.Automatic || s.By != "" {
			t.Errorf("status = %+v, want an automatic rebalance", s)
		}
		r.status("moving", "web[0] not placed on n2 yet")
		r.Schedule()
		r.status("moving", "web[0] starting on n2")
		stop()
		stop = r.run()
		r.want("after a leader change")
		r.Report(api.HealthHealthy)
		r.arrive()
		r.want("first move completes", "step")
		r.status("complete", "web[0] moved")

		r.Sleep(9 * time.Minute)
		r.want("before the interval has passed")
		r.Sleep(time.Minute)
		r.want("second rebalance starts", "begin 1", "step")
		r.arrive()
		r.want("second move completes", "step")
		r.Sleep(72 * time.Hour)
		r.want("nothing is left to move")
		stop()
	})
}

// TestCooldownAfterFailedMove checks that no automatic rebalance starts for an hour after a move has failed.
func TestCooldownAfterFailedMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRebalanceRig(t, &tenMinutes)
		stop := r.run()
		r.Sleep(10 * time.Minute)
		r.want("rebalance starts", "begin 1", "step")
		r.Schedule()
		r.Sleep(api.DefaultHealthyDeadline)
		r.want("unhealthy move is rolled back", "step")
		r.Schedule()
		r.Report(api.HealthHealthy)
		r.Sleep(time.Second)
		r.want("rollback completes", "step")
		r.status("complete",
			"web[0] the new instance did not become healthy on n2 within "+brief.Duration(api.DefaultHealthyDeadline))
		r.Sleep(time.Hour - api.DefaultHealthyDeadline - 2*time.Second)
		r.want("during the cooldown")
		r.Sleep(2 * time.Second)
		r.want("after the cooldown", "begin 1", "step")
		stop()
	})
}

// TestUserRebalanceWins starts a rebalance as a user, just before the automatic one. The loop must continue the user's
// rebalance.
func TestUserRebalanceWins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRebalanceRig(t, &tenMinutes)
		r.first = func() {
			_, moves := Plan(r.Machine.Snapshot(), api.DefaultRebalanceBudget(), r.loop.Options(time.Now()))
			r.Apply(&fsm.Rebalance{Begin: &balance.Request{Budget: api.DefaultRebalanceBudget(), Moves: moves}})
		}
		stop := r.run()
		r.Sleep(10 * time.Minute)
		r.want("the user's rebalance takes precedence", "begin 1", "step")
		r.status("moving", "web[0] not placed on n2 yet", "web[1] not placed on n2 yet")
		r.arrive()
		r.want("rebalance completes", "step")
		r.status("complete", "web[0] moved", "web[1] moved")
		stop()
	})
}

// TestRebalanceOnRequest checks that without a rebalance block, no rebalance starts automatically, but rebalances
// started by users still complete.
func TestRebalanceOnRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRebalanceRig(t, nil)
		stop := r.run()
		r.Sleep(72 * time.Hour)
		r.want("without a request")
		plan, moves := Plan(r.Machine.Snapshot(), api.DefaultRebalanceBudget(), r.loop.Options(time.Now()))
		if plan.Summary != "2 moves" || plan.Before.Used != 1 || plan.After.Used != 2 ||
			plan.After.Fullest != plan.After.Emptiest {
			t.Errorf("unexpected plan: %+v", plan)
		}
		r.Apply(&fsm.Rebalance{Begin: &balance.Request{Budget: api.DefaultRebalanceBudget(), Moves: moves}})
		r.want("after a request", "step")
		r.Apply(&fsm.Rebalance{Cancel: true})
		r.arrive()
		r.want("in-flight moves complete", "step")
		r.status("cancelled", "web[0] moved", "web[1] moved")
		stop()
	})
}
