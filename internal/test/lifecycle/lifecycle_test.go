package lifecycle

import (
	"flag"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"pgregory.net/rapid"

	"cube/api"
	"cube/fsm"
)

// TestAnyLife runs random histories through the state, the scheduler and the leader's loops. They include submissions,
// scaling, user requests, failures, health changes, lost nodes, drains, preemptions, rebalances, launches, late reports
// and leader changes.
//
// After each entry, all invariants must hold, nothing may be stopped without a recorded reason, and no update may
// interrupt more than it is allowed to. An idle leader must not have missed any work. At the end, all jobs must be in
// their desired state.
func TestAnyLife(t *testing.T) {
	doubleChecks(t)
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t)
		w.runWithoutFaults(3, time.Second) // the nodes register
		w.begin()
		if rapid.Bool().Draw(t, "begins well") {
			w.runWithoutFaults(10, time.Minute)
		}
		for n := range rapid.IntRange(0, 40).Draw(t, "steps") {
			w.step(n + 1)
			w.progress()
		}
		w.checkServersAgree()
		w.converge()
		if w.pick("level", 3) == 0 {
			w.rebalanceFully()
		}
	})
}

// doubleChecks gives a test twice as many random cases as the other property tests.
func doubleChecks(t *testing.T) {
	checks := flag.Lookup("rapid.checks").Value.(flag.Getter)
	set := func(n int) {
		if err := checks.Set(strconv.Itoa(n)); err != nil {
			t.Fatal(err)
		}
	}
	usual := checks.Get().(int)
	set(2 * usual)
	t.Cleanup(func() { set(usual) })
}

// converge ends all faults and checks that all jobs reach their desired state.
func (w *world) converge() {
	w.repair()
	w.retire()
	w.runWithoutFaults(30, time.Minute)
	// Run until open deployments have timed out and drains have reached their deadlines.
	w.runWithoutFaults(int(api.MaxDeploymentWait/time.Hour)+1, time.Hour)
	w.runWithoutFaults(30, time.Minute)
	w.checkNotStuck()
	w.finish()
	w.runWithoutFaults(40, time.Minute)
	w.awaitLaunches()
	w.checkNotStuck()
	w.checkConverged()
}

// begin submits the first version of the jobs.
func (w *world) begin() {
	for _, name := range []string{"web", "high", "work", "logger", "sweep", "tick", "resize"} {
		if name == "web" || rapid.IntRange(0, 2).Draw(w.t, "has "+name) == 0 {
			w.submit(name, 0)
		}
	}
	w.settle()
}

// progress processes some or all of the pending work.
func (w *world) progress() {
	const all = 4
	n := w.pick("progress", 8)
	if n >= all {
		w.settle()
		w.checkIdle()
		return
	}
	for range n {
		if w.pick("who", 2) == 0 {
			w.lead()
		} else if len(w.log) > 0 {
			w.commit()
		}
	}
}

// runWithoutFaults runs the cluster for the given number of rounds, advancing the clock between them.
func (w *world) runWithoutFaults(rounds int, each time.Duration) {
	for range rounds {
		for _, m := range w.machines {
			m.evolve(func() int { return luckGood })
			w.exchange(m)
		}
		w.settle()
		w.checkIdle()
		w.at = w.at.Add(each)
	}
}

// repair clears all faults.
func (w *world) repair() {
	w.note("all faults have ended")
	for _, m := range w.machines {
		m.up, m.cut = true, false
	}
}

// finish makes all nodes eligible and submits a working version of each job, small enough to fit.
func (w *world) finish() {
	w.note("submit the final versions")
	for n := range w.m.Snapshot().Nodes() {
		w.propose("alice", &fsm.SetEligibility{Node: n.ID}, nil)
	}
	w.settle()
	for job := range w.m.Snapshot().Jobs() {
		if job.Parent != "" {
			continue
		}
		last := *job
		last.Tasks = nil
		for _, old := range job.Tasks {
			task := *old
			task.Image, task.Count, task.Resources.CPU = "good-last", min(task.Count, 3), 20
			task.Update.Canary = 0
			task.Update.AutoPromote = false
			task.Update.Order = api.OrderAuto // so that the update can't get stuck
			task.Migrate.HealthyDeadline = 0  // use the default, because instances take minutes here
			task.DependsOn = slices.Clone(task.DependsOn)
			for i := range task.DependsOn {
				task.DependsOn[i].Timeout = 0
			}
			shrinkTask(&last, &task)
			last.Tasks = append(last.Tasks, &task)
		}
		w.register(&last)
	}
	w.settle()
}

func (w *world) register(job *api.Job) {
	job.Canonicalize()
	if err := job.Validate(); err != nil {
		w.fatalf("%v", err)
	}
	w.propose("alice", &fsm.RegisterJobs{Jobs: []*api.Job{job}}, nil)
	for _, t := range job.Tasks {
		w.note("alice registers %s: %d x %s of %d, %+v", job.Name, t.Count, t.Image, t.Resources.CPU,
			fmt.Sprint(t.Update, t.Migrate, t.Reschedule, t.DependsOn))
	}
}
