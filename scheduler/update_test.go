package scheduler_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"cube/api"
	"cube/api/wording"
	"cube/internal/model"
	"cube/scheduler"
	"cube/scheduler/schedtest"
)

// TestUpdateRespectsMaxParallel deploys a version while its instances start, become unhealthy, fail and recover at
// random. At most one slot at a time may lack a healthy instance, not counting slots whose new instance was previously
// healthy. Once all new instances become healthy, every slot must have one.
func TestUpdateRespectsMaxParallel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		count := rapid.IntRange(1, 8).Draw(t, "count")
		w := &schedtest.World{}
		w.PutNode(&api.Node{ID: "n1", Name: "n1", Status: api.NodeReady,
			Resources: api.Resources{CPU: 64000, Memory: 64000},
			Drivers:   map[string]api.DriverInfo{"docker": {Detected: true, Healthy: true}}})
		version := func(n uint64, image string) {
			task := api.DefaultTask("web")
			task.Count, task.Image = count, image
			w.PutJob(&api.Job{Name: "web", Type: api.JobService, Priority: 50, Version: n, ModifyIndex: w.Index() + 1,
				Tasks: []*api.Task{task}})
		}
		schedule := func() {
			w.Apply(scheduler.Schedule(w, []*api.Evaluation{{ID: 1, Job: "web", Priority: 50}}, scheduler.Options{}))
		}
		version(1, "v1")
		schedule()
		for row := range w.Allocations("web") {
			w.Report(row.ID, api.PhaseRunning, model.FailureNone)
		}
		version(2, "v2")
		was := map[uint32]bool{} // slots whose new instance has been healthy at least once
		act := func(row model.AllocationRow, choice int) {
			if !row.Live() {
				return
			}
			if row.Desired == api.DesiredStop {
				w.Report(row.ID, api.PhaseComplete, model.FailureNone)
				return
			}
			if row.Version == 1 {
				return
			}
			switch choice {
			case 0:
				w.Report(row.ID, api.PhasePending, model.FailureNone)
			case 1:
				w.Report(row.ID, api.PhaseRunning, model.FailureNone)
				w.SetHealth(row.ID, api.HealthUnknown)
			case 2:
				w.Report(row.ID, api.PhaseRunning, model.FailureNone)
				w.SetHealth(row.ID, api.HealthUnhealthy)
			default:
				w.Report(row.ID, api.PhaseRunning, model.FailureNone)
				was[row.Slot] = true
			}
		}
		without := func() (slots int) {
			well := map[uint32]bool{}
			for row := range w.Allocations("web") {
				well[row.Slot] = well[row.Slot] || (row.Wanted() &&
					row.Health == api.HealthHealthy)
			}
			for slot := range uint32(count) {
				if !well[slot] && !was[slot] {
					slots++
				}
			}
			return slots
		}
		for range rapid.IntRange(0, 30).Draw(t, "steps") {
			for row := range w.Allocations("web") {
				if rapid.Bool().Draw(t, "acts") {
					act(row, rapid.IntRange(0, 5).Draw(t, "how"))
				}
			}
			schedule()
			if n := without(); n > 1 {
				t.Fatalf("%d slots are without a healthy instance", n)
			}
		}
		for range 3*count + 3 {
			for row := range w.Allocations("web") {
				act(row, 3)
			}
			schedule()
		}
		for row := range w.Allocations("web") {
			if row.Live() && (row.Version != 2 || row.Health != api.HealthHealthy) {
				t.Fatalf("the update is not complete: %+v", row)
			}
		}
	})
}

// TestHealthyReplacementTakesOver checks that the old instance stops when the new one is healthy, regardless of why the
// new one was started.
func TestHealthyReplacementTakesOver(t *testing.T) {
	for _, c := range []struct {
		name            string
		holder, version uint64 // versions of the old and the new instance; 2 is the current version
		phase           api.Phase
		health          api.HealthStatus
		want            []api.ID // instances that have to stop; 1 is the old one
	}{
		{"it starts", 2, 2, api.PhasePending, api.HealthUnknown, nil},
		{"it runs and is not healthy", 2, 2, api.PhaseRunning, api.HealthUnhealthy, nil},
		{"it is healthy", 2, 2, api.PhaseRunning, api.HealthHealthy, []api.ID{1}},
		{"it is healthy and its holder is of an older version", 1, 2, api.PhaseRunning, api.HealthHealthy, []api.ID{1}},
		{"it is of an older version itself", 2, 1, api.PhaseRunning, api.HealthHealthy, []api.ID{2}},
		{"it has failed", 2, 2, api.PhaseFailed, api.HealthUnknown, nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := &schedtest.World{}
			w.PutNode(&api.Node{ID: "n1", Status: api.NodeReady, Resources: api.Resources{CPU: 4000, Memory: 4096},
				Drivers: map[string]api.DriverInfo{"docker": {Detected: true, Healthy: true}}})
			for n, image := range []string{"a", "b"} {
				task := api.DefaultTask("web")
				task.Image = image
				w.PutJob(&api.Job{Name: "web", Type: api.JobService, Version: uint64(n + 1), Tasks: []*api.Task{task}})
			}
			row := model.AllocationRow{Job: "web", Task: "web", Node: "n1", Version: c.holder, Phase: api.PhaseRunning,
				Health: api.HealthHealthy}
			row.Replaces = w.PutAllocation(row, nil)
			row.Version = c.version
			row.Phase = c.phase
			row.Health = c.health
			w.PutAllocation(row, nil)
			plan := scheduler.Schedule(w, []*api.Evaluation{{ID: 1, Job: "web"}}, scheduler.Options{}).Jobs[0]
			var stopped []api.ID
			for _, s := range plan.Stops {
				stopped = append(stopped, s.Allocation)
			}
			if !slices.Equal(stopped, c.want) || len(plan.Placements) > 0 {
				t.Fatalf("stops %v, want %v; places %v", plan.Stops, c.want, plan.Placements)
			}
		})
	}
}

// TestCanaryNeedsOldInstance checks that a lost instance is first replaced with the previous version. The evaluation
// must stay open until the canary can start alongside the replacement.
func TestCanaryNeedsOldInstance(t *testing.T) {
	w := &schedtest.World{}
	w.PutNode(&api.Node{ID: "n1", Name: "n1", Status: api.NodeReady, Resources: api.Resources{CPU: 4000, Memory: 4000},
		Drivers: map[string]api.DriverInfo{"docker": {Detected: true, Healthy: true}}})
	version := func(n uint64, image string) {
		task := api.DefaultTask("web")
		task.Image, task.Update.Canary = image, 1
		w.PutJob(&api.Job{Name: "web", Type: api.JobService, Priority: 50, Version: n, ModifyIndex: w.Index() + 1,
			Tasks: []*api.Task{task}})
	}
	schedule := func() model.JobPlan {
		plan := scheduler.Schedule(w, []*api.Evaluation{{ID: 1, Job: "web", Priority: 50}}, scheduler.Options{})
		w.Apply(plan)
		return plan.Jobs[0]
	}
	version(1, "v1")
	schedule()
	w.Report(1, api.PhaseLost, model.FailureNone)
	version(2, "v2")
	w.PutDeployment(&model.Deployment{Job: "web", Version: 2, Status: api.DeploymentRunning,
		Tasks: []api.DeploymentTask{{Task: "web", Canaries: 1, Desired: 1}}})
	p := schedule()
	if len(p.Placements) != 1 || p.Placements[0].Version != 1 || p.Status != api.EvalBlocked ||
		wording.Reason(p.Message) != "updating to version 2: waiting for web[0] to start" {
		t.Fatalf("without an old instance: %+v", p)
	}
	w.Report(2, api.PhaseRunning, model.FailureNone)
	p = schedule()
	if len(p.Placements) != 1 || p.Placements[0].Version != 2 || !p.Placements[0].Beside {
		t.Fatalf("with the old instance back: %+v", p)
	}
}

// TestRoomForPreviousVersion loses an instance while a canary is due. Its replacement runs the previous version, which
// is larger than the new one. Only that size may decide what the job reserves, preempts and says.
func TestRoomForPreviousVersion(t *testing.T) {
	for _, preempts := range []bool{false, true} {
		w := &schedtest.World{}
		w.PutNode(&api.Node{ID: "n1", Name: "n1", Status: api.NodeReady,
			Resources: api.Resources{CPU: 1000, Memory: 4000},
			Drivers:   map[string]api.DriverInfo{"docker": {Detected: true, Healthy: true}}})
		put := func(name string, priority int, version uint64, cpu int64) {
			task := api.DefaultTask(name)
			task.Image, task.Update.Canary, task.Resources.CPU = fmt.Sprint("v", version), 1, cpu
			w.PutJob(&api.Job{Name: name, Type: api.JobService, Priority: priority, Version: version,
				ModifyIndex: w.Index() + 1, Tasks: []*api.Task{task}})
		}
		schedule := func(job string) model.JobPlan {
			plan := scheduler.Schedule(w, []*api.Evaluation{{ID: 1, Job: job, Priority: w.Job(job).Priority}},
				scheduler.Options{Preempt: []api.JobType{api.JobService}})
			w.Apply(plan)
			return plan.Jobs[0]
		}
		put("web", 50, 1, 600)
		schedule("web")
		w.Report(1, api.PhaseLost, model.FailureNone)
		if preempts {
			put("other", 10, 1, 500)
		} else {
			put("other", 50, 1, 500)
		}
		schedule("other")
		put("web", 50, 2, 100)
		w.PutDeployment(&model.Deployment{Job: "web", Version: 2, Status: api.DeploymentRunning,
			Tasks: []api.DeploymentTask{{Task: "web", Canaries: 1, Desired: 1}}})

		if n := scheduler.Diagnose(w, w.Job("web"), "web", scheduler.Options{}).Nodes[0]; len(n.Failures) != 1 {
			t.Errorf("the diagnosis doesn't say that the node is too full: %+v", n)
		}
		p := schedule("web")
		if len(p.Placements) > 0 || len(p.Explanations) == 0 || len(p.Explanations[0].Filters) != 1 ||
			p.Explanations[0].Filters[0].Need != 600 {
			t.Errorf("preempts=%v: the explanation doesn't name the 600m that are missing: %+v", preempts, p)
		}
		if !preempts && len(p.Reservations) > 0 {
			t.Errorf("nothing will stop, but the plan reserves room and says %q", wording.Reason(p.Message))
		}
		if preempts && (len(p.Preemptions) != 1 || len(p.Reservations) != 1 || p.Reservations[0].Resources.CPU != 600) {
			t.Errorf("want a preemption for 600m, got %+v and %+v", p.Preemptions, p.Reservations)
		}
	}
}

// TestStartedReplacementEndsWhileTaskWaits makes the task "app" wait for "db" while a new instance of "app" is running
// next to the old one. One of the two still has to stop.
func TestStartedReplacementEndsWhileTaskWaits(t *testing.T) {
	for _, c := range []struct {
		status api.DeploymentStatus
		want   api.ID // the instance that has to stop
	}{
		{api.DeploymentRunning, 1}, // the old instance, because its successor is healthy
		{api.DeploymentFailed, 3},  // the successor
	} {
		w := &schedtest.World{}
		w.PutNode(&api.Node{ID: "n1", Name: "n1", Status: api.NodeReady,
			Resources: api.Resources{CPU: 4000, Memory: 4000},
			Drivers:   map[string]api.DriverInfo{"docker": {Detected: true, Healthy: true}}})
		version := func(n uint64, image string) {
			app, db := api.DefaultTask("app"), api.DefaultTask("db")
			app.Image = image
			db.Image = image
			app.Update.Order = api.OrderStartFirst
			app.DependsOn = []api.Dependency{{Task: "db", Condition: api.DependHealthy}}
			w.PutJob(&api.Job{Name: "web", Type: api.JobService, Priority: 50, Version: n, ModifyIndex: w.Index() + 1,
				Tasks: []*api.Task{app, db}})
		}
		place := func(task string, version uint64, replaces api.ID) {
			w.Apply(&model.Plan{Jobs: []model.JobPlan{{Job: "web",
				Placements: []model.Placement{{Task: task, Version: version, Node: "n1", Replaces: replaces,
					Beside: replaces != 0}}}}})
		}
		version(1, "v1")
		place("app", 1, 0)
		place("db", 1, 0)
		version(2, "v2")
		w.PutDeployment(&model.Deployment{Job: "web", Version: 2, Status: c.status})
		place("app", 2, 1)
		for id := range api.ID(3) {
			w.Report(id+1, api.PhaseRunning, model.FailureNone)
		}
		p := scheduler.Schedule(w, []*api.Evaluation{{ID: 1, Job: "web", Priority: 50}}, scheduler.Options{}).Jobs[0]
		if !slices.ContainsFunc(p.Stops, func(s model.Stop) bool { return s.Allocation == c.want }) ||
			p.Status != api.EvalBlocked {
			t.Errorf("while the deployment is %s: %+v", c.status, p)
		}
	}
}

// TestNoThirdInstance stops an instance that already has a replacement. The replacement takes over, even though it is
// outdated, and no other instance starts until the first one has stopped.
func TestNoThirdInstance(t *testing.T) {
	w := &schedtest.World{}
	w.PutNode(&api.Node{ID: "n1", Name: "n1", Status: api.NodeReady, Resources: api.Resources{CPU: 4000, Memory: 4000},
		Drivers: map[string]api.DriverInfo{"docker": {Detected: true, Healthy: true}}})
	for n, image := range []string{"v1", "v2", "v3"} {
		task := api.DefaultTask("web")
		task.Image, task.Update.Order = image, api.OrderStartFirst
		w.PutJob(&api.Job{Name: "web", Type: api.JobService, Priority: 50, Version: uint64(n + 1),
			ModifyIndex: w.Index() + 1, Tasks: []*api.Task{task}})
		if n < 2 {
			w.Apply(&model.Plan{Jobs: []model.JobPlan{{Job: "web",
				Placements: []model.Placement{{Task: "web", Version: uint64(n + 1), Node: "n1", Replaces: api.ID(n),
					Beside: n > 0}}}}})
		}
	}
	p := scheduler.Schedule(w, []*api.Evaluation{{ID: 1, Job: "web", Priority: 50, Stop: []api.ID{1}}},
		scheduler.Options{}).Jobs[0]
	if len(p.Stops) != 1 || len(p.Placements) > 0 || p.Status != api.EvalBlocked {
		t.Errorf("%+v", p)
	}
}

// TestHeldBackVersion checks which version is used for missing instances while a deployment is on hold. It must be a
// version that has worked, is not broken, and was not replaced by an automatic rollback.
func TestHeldBackVersion(t *testing.T) {
	canary := &model.Deployment{Job: "web", Version: 3, Status: api.DeploymentRunning,
		Tasks: []api.DeploymentTask{{Task: "web", Canaries: 1, Desired: 1}}}
	for _, c := range []struct {
		name    string
		d       *model.Deployment
		stable  bool // whether version 2 is stable; one of its instances has failed
		wait    time.Duration
		want    uint64 // version of the new instance; 0 if none is placed
		trial   uint32
		retried int // number of reschedule attempts in version 2
	}{
		{"it was good, and failed a moment ago", canary, true, 0, 0, 0, -1},
		{"it was good, and failed a while ago", canary, true, time.Minute, 2, 1, -1},
		{"it was good, and is not to be tried again", canary, true, time.Minute, 3, 0, 0},
		{"it never was", canary, false, 0, 3, 0, -1},
		{"it never was, and the next one is paused",
			&model.Deployment{Job: "web", Version: 3, Status: api.DeploymentPaused}, false, 0, 3, 0, -1},
		{"what reverts it has failed, too", &model.Deployment{Job: "web", Version: 3, Status: api.DeploymentFailed,
			Automatic: true}, true, 0, 3, 0, -1},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := &schedtest.World{}
			w.PutNode(&api.Node{ID: "n1", Name: "n1", Status: api.NodeReady,
				Resources: api.Resources{CPU: 4000, Memory: 4000},
				Drivers:   map[string]api.DriverInfo{"docker": {Detected: true, Healthy: true}}})
			for n, image := range []string{"good", "bad", "good"} {
				task := api.DefaultTask("web")
				task.Image, task.Reschedule = image, api.DefaultReschedule(api.JobService)
				task.Reschedule.Attempts = c.retried
				w.PutJob(&api.Job{Name: "web", Type: api.JobService, Version: uint64(n + 1),
					Stable: n == 0 || (n == 1 && c.stable), Tasks: []*api.Task{task}})
				if n == 1 {
					w.Apply(&model.Plan{Jobs: []model.JobPlan{{Job: "web",
						Placements: []model.Placement{{Task: "web", Version: 2, Node: "n1"}}}}})
					w.Report(1, api.PhaseFailed, model.FailureExit)
				}
			}
			w.PutDeployment(c.d)
			w.Pass(c.wait)
			p := scheduler.Schedule(w, []*api.Evaluation{{ID: 1, Job: "web"}}, scheduler.Options{Now: w.Now()}).Jobs[0]
			switch {
			case c.want == 0 && (len(p.Placements) > 0 || p.WakeAt == 0 || !p.Status.Open()):
				t.Errorf("want no placement yet: %+v", p)
			case c.want != 0 && (len(p.Placements) != 1 || p.Placements[0].Version != c.want ||
				p.Placements[0].Tracker.Used != c.trial):
				t.Errorf("want version %d, tried %d times: %+v", c.want, c.trial, p)
			}
		})
	}
}
