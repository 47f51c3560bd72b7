package loops

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/fsm"
	"cube/fsm/balance"
	"cube/fsm/deployment"
	"cube/scheduler"
)

// rebalanceRig runs Rebalances on a state in virtual time, and acts as the scheduler and two nodes. All four instances
// of a job run on n1. With the spread algorithm, two of them belong on n2.
type rebalanceRig struct {
	*testing.T
	Rebalances
	mu    sync.Mutex // guards the fields below
	index uint64
	told  []string // entries that the loop has written
	first func()   // called before the loop's next entry is applied
}

func newRebalanceRig(t *testing.T, auto *api.RebalanceBudget) *rebalanceRig {
	r := &rebalanceRig{T: t}
	r.Rebalances = Rebalances{State: State{Machine: fsm.New(), Now: time.Now, Logger: hclog.NewNullLogger(),
		Apply: r.commit}, Auto: auto, Quiet: new(QuietHours),
		Options: func(time.Time) scheduler.Options { return scheduler.Options{Algorithm: api.AlgorithmSpread} }}
	task := api.DefaultTask("web")
	task.Image = "cube/hello:1"
	task.Count = 4
	task.Resources = api.Resources{CPU: 200, Memory: 128}
	job := &api.Job{Name: "web", Type: api.JobService, Priority: 50, Tasks: []*api.Task{task}}
	job.Canonicalize()
	r.apply(&fsm.InitCluster{ClusterID: "c"})
	r.node("n1")
	r.apply(&fsm.RegisterJobs{Jobs: []*api.Job{job}})
	r.schedule()
	r.report(api.HealthHealthy)
	d := r.Machine.Snapshot().Deployment("web")
	move := deployment.Step{ID: d.ID, Seen: d.ModifyIndex, To: api.StepSucceed, Tasks: d.Tasks}
	r.apply(&fsm.AdvanceDeployments{Moves: []deployment.Step{move}})
	r.node("n2")
	return r
}

func (r *rebalanceRig) node(name string) {
	r.apply(&fsm.RegisterNode{Ready: true, Node: &api.Node{ID: name, Name: name,
		Resources: api.Resources{CPU: 1000, Memory: 1024, Disk: 1024},
		Drivers:   map[string]api.DriverInfo{"docker": {Detected: true, Healthy: true}}}})
}

func (r *rebalanceRig) write(body fsm.Body, who string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.index++
	result := r.Machine.Apply(r.index, &fsm.Command{At: time.Now().UnixNano(), Who: who, Body: body})
	if len(result.Rejections) > 0 {
		r.Errorf("%T: %+v", body, result)
	}
	return result.Err
}

func (r *rebalanceRig) apply(body fsm.Body) {
	r.Helper()
	if err := r.write(body, "alice"); err != nil {
		r.Fatalf("%T: %v", body, err)
	}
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
	return r.write(b, "leader/balancer")
}

// schedule runs the scheduler for the job.
func (r *rebalanceRig) schedule() {
	r.Helper()
	s := r.Machine.Snapshot()
	if e := s.Open("web"); e != nil {
		r.apply(&fsm.CommitPlan{Plan: scheduler.Schedule(s, []*api.Evaluation{e}, r.Options(time.Now()))})
	}
}

// report sets the health of new instances, and reports stopped instances as complete.
func (r *rebalanceRig) report(health api.HealthStatus) {
	r.Helper()
	nodes := map[string][]api.AllocationStatus{}
	for row := range r.Machine.Snapshot().JobRows("web") {
		st := api.AllocationStatus{ID: row.ID, Seq: row.Seq + 1, Phase: api.PhaseRunning, Health: health}
		switch {
		case !row.Live():
			continue
		case row.Desired == api.DesiredStop:
			st.Phase, st.Health = api.PhaseComplete, row.Health
		case row.Health == api.HealthHealthy:
			continue
		}
		nodes[row.Node] = append(nodes[row.Node], st)
	}
	for _, node := range []string{"n1", "n2"} {
		if len(nodes[node]) > 0 {
			r.apply(&fsm.UpdateStatuses{Reports: []fsm.NodeReport{{Node: node, Statuses: nodes[node]}}})
		}
	}
}

// arrive places the moved instances, makes them healthy, and stops the old ones.
func (r *rebalanceRig) arrive() {
	r.Helper()
	for range 2 {
		r.schedule()
		r.report(api.HealthHealthy)
		r.sleep(time.Second)
	}
}

func (r *rebalanceRig) sleep(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// run starts the loop and returns a function that stops it.
func (r *rebalanceRig) run() (stop func()) {
	ctx, cancel := context.WithCancel(r.Context())
	done := make(chan error)
	go func() { done <- r.Rebalances.Run(ctx) }()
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
	s := RebalanceStatus(r.Machine.Snapshot())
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
		r.sleep(10*time.Minute - time.Second)
		r.want("a new leader waits")
		r.sleep(time.Second)
		r.want("first rebalance starts within the budget", "begin 1", "step")
		if s := RebalanceStatus(r.Machine.Snapshot()); !s.Automatic || s.By != "" {
			t.Errorf("status = %+v, want an automatic rebalance", s)
		}
		r.status("moving", "web[0] not placed on n2 yet")
		r.schedule()
		r.status("moving", "web[0] starting on n2")
		stop()
		stop = r.run()
		r.want("after a leader change")
		r.report(api.HealthHealthy)
		r.arrive()
		r.want("first move completes", "step")
		r.status("complete", "web[0] moved")

		r.sleep(9 * time.Minute)
		r.want("before the interval has passed")
		r.sleep(time.Minute)
		r.want("second rebalance starts", "begin 1", "step")
		r.arrive()
		r.want("second move completes", "step")
		r.sleep(72 * time.Hour)
		r.want("nothing is left to move")
		stop()
	})
}

// TestCooldownAfterFailedMove checks that no automatic rebalance starts for an hour after a move has failed.
func TestCooldownAfterFailedMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRebalanceRig(t, &tenMinutes)
		stop := r.run()
		r.sleep(10 * time.Minute)
		r.want("rebalance starts", "begin 1", "step")
		r.schedule()
		r.sleep(api.DefaultHealthyDeadline)
		r.want("unhealthy move is rolled back", "step")
		r.schedule()
		r.report(api.HealthHealthy)
		r.sleep(time.Second)
		r.want("rollback completes", "step")
		r.status("complete",
			"web[0] the new instance did not become healthy on n2 within "+api.Brief(api.DefaultHealthyDeadline))
		r.sleep(time.Hour - api.DefaultHealthyDeadline - 2*time.Second)
		r.want("during the cooldown")
		r.sleep(2 * time.Second)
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
			_, moves := PlanRebalance(r.Machine.Snapshot(), api.DefaultRebalanceBudget(), r.Options(time.Now()))
			r.apply(&fsm.Rebalance{Begin: &balance.Request{Budget: api.DefaultRebalanceBudget(), Moves: moves}})
		}
		stop := r.run()
		r.sleep(10 * time.Minute)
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
		r.sleep(72 * time.Hour)
		r.want("without a request")
		plan, moves := PlanRebalance(r.Machine.Snapshot(), api.DefaultRebalanceBudget(), r.Options(time.Now()))
		if plan.Summary != "2 moves" || plan.Before.Used != 1 || plan.After.Used != 2 ||
			plan.After.Fullest != plan.After.Emptiest {
			t.Errorf("unexpected plan: %+v", plan)
		}
		r.apply(&fsm.Rebalance{Begin: &balance.Request{Budget: api.DefaultRebalanceBudget(), Moves: moves}})
		r.want("after a request", "step")
		r.apply(&fsm.Rebalance{Cancel: true})
		r.arrive()
		r.want("in-flight moves complete", "step")
		r.status("cancelled", "web[0] moved", "web[1] moved")
		stop()
	})
}
