package scheduler_test

import (
	"slices"
	"strings"
	"testing"

	"cube/api"
	"cube/api/wording"
	"cube/internal/model"
	"cube/scheduler"
	"cube/scheduler/schedtest"
)

// TestDrainWhileUpdateIsHeldBack checks that a drain moves old instances without updating them while the deployment is
// on hold, since they would otherwise never leave the node. They move one at a time, and only if another node has room.
func TestDrainWhileUpdateIsHeldBack(t *testing.T) {
	for _, c := range []struct {
		status api.DeploymentStatus
		order  string
	}{{api.DeploymentFailed, api.OrderStartFirst}, {api.DeploymentPaused, api.OrderStartFirst},
		{api.DeploymentFailed, api.OrderStopFirst}} {
		w := &schedtest.World{}
		node := func(name string, drain *api.Drain, eligible bool) {
			n := &api.Node{ID: name, Name: name, Status: api.NodeReady, Drain: drain,
				Resources: api.Resources{CPU: 4000, Memory: 4000},
				Drivers:   map[string]api.DriverInfo{"docker": {Detected: true, Healthy: true}}}
			if !eligible {
				n.Ineligible = true
			}
			w.PutNode(n)
		}
		for n, image := range []string{"v1", "v2"} {
			task := api.DefaultTask("web")
			task.Image = image
			task.Count = 2
			task.Migrate.Order = c.order
			w.PutJob(&api.Job{Name: "web", Type: api.JobService, Priority: 50, Version: uint64(n + 1),
				ModifyIndex: w.Index() + 1, Tasks: []*api.Task{task}})
			if n == 0 {
				node("n1", nil, true)
				for slot := range uint32(2) {
					w.Apply(&model.Plan{Jobs: []model.JobPlan{{Job: "web",
						Placements: []model.Placement{{Task: "web", Slot: slot, Version: 1, Node: "n1"}}}}})
					w.Report(api.ID(slot+1), api.PhaseRunning, model.FailureNone)
				}
			}
		}
		w.PutDeployment(&model.Deployment{Job: "web", Version: 2, Status: c.status})
		node("n1", &api.Drain{Stage: api.DrainMoving, By: "ada"}, false)
		schedule := func() model.JobPlan {
			p := scheduler.Schedule(w, []*api.Evaluation{{ID: 1, Job: "web", Priority: 50}}, scheduler.Options{})
			w.Apply(p)
			return p.Jobs[0]
		}
		if p := schedule(); len(p.Stops)+len(p.Placements) > 0 || p.Status != api.EvalBlocked {
			t.Fatalf("%s, %s, without another node: %+v", c.status, c.order, p)
		}
		node("n2", nil, true)
		for slot := range uint32(2) {
			old, next := api.ID(slot+1), api.ID(slot+3)
			steps := []struct {
				when          string
				stops, places bool
				then          func()
			}{
				{"is to leave", true, false, nil},
				{"stops", false, false, func() { w.Report(old, api.PhaseComplete, model.FailureNone) }},
				{"has stopped", false, true, nil},
				{"starts", false, false, func() { w.Report(next, api.PhaseRunning, model.FailureNone) }},
			}
			if c.order == api.OrderStartFirst {
				steps = []struct {
					when          string
					stops, places bool
					then          func()
				}{
					{"is to leave", false, true, nil},
					{"starts elsewhere", false, false, func() { w.Report(next, api.PhaseRunning, model.FailureNone) }},
					{"is healthy elsewhere", true, slot == 0,
						func() { w.Report(old, api.PhaseComplete, model.FailureNone) }},
				}
				if slot == 1 {
					steps = steps[1:]
				}
			}
			for _, step := range steps {
				p := schedule()
				stops := len(p.Stops) == 1 && p.Stops[0].Allocation == old &&
					wording.Reason(p.Stops[0].Reason) == "node n1 drained by ada"
				places := len(p.Placements) == 1 && p.Placements[0].Version == 1 && p.Placements[0].Node == "n2" &&
					p.Placements[0].Beside == (c.order == api.OrderStartFirst)
				if stops != step.stops || places != step.places || (!stops && len(p.Stops) > 0) || (!places &&
					len(p.Placements) > 0) {
					t.Fatalf("%s, %s, when web[%d] %s: %+v", c.status, c.order, slot, step.when, p)
				}
				if step.then != nil {
					step.then()
				}
			}
		}
		if p := schedule(); len(p.Stops)+len(p.Placements) > 0 {
			t.Errorf("%s, %s, when both have left: %+v", c.status, c.order, p)
		}
	}
}

// TestReplacementMatchesNewVersion lets a drain start a replacement, then submits a version with a constraint that only
// the replacement's node meets. The replacement must take over just as it would in an update.
func TestReplacementMatchesNewVersion(t *testing.T) {
	for _, c := range []struct {
		status api.DeploymentStatus
		drains bool // whether the other slot's node is drained too
	}{{api.DeploymentRunning, false}, {api.DeploymentRunning, true}} {
		w := &schedtest.World{}
		for name, drain := range map[string]*api.Drain{"n1": nil, "n2": nil, "n3": nil} {
			if c.drains && name == "n3" {
				drain = &api.Drain{Stage: api.DrainMoving, By: "ada"}
			}
			w.PutNode(&api.Node{ID: name, Name: name, Status: api.NodeReady, Drain: drain, Ineligible: drain != nil,
				Resources: api.Resources{CPU: 4000, Memory: 4000},
				Drivers:   map[string]api.DriverInfo{"docker": {Detected: true, Healthy: true}}})
		}
		version := func(n uint64, on string) {
			task := api.DefaultTask("web")
			task.Count, task.Update.Order = 2, api.OrderStartFirst
			if on != "" {
				task.Constraints = []api.Constraint{{Attribute: "node.name", Operator: "!=", Value: on}}
			}
			w.PutJob(&api.Job{Name: "web", Type: api.JobService, Priority: 50, Version: n, ModifyIndex: w.Index() + 1,
				Tasks: []*api.Task{task}})
		}
		version(1, "")
		place := func(slot uint32, node string, replaces api.ID) {
			w.Apply(&model.Plan{Jobs: []model.JobPlan{{Job: "web",
				Placements: []model.Placement{{Task: "web", Slot: slot, Version: 1, Node: node, Replaces: replaces,
					Beside: replaces != 0}}}}})
		}
		place(0, "n1", 0)
		place(1, "n3", 0)
		place(0, "n2", 1)
		for id := range api.ID(3) {
			w.Report(id+1, api.PhaseRunning, model.FailureNone)
		}
		version(2, "n1")
		w.PutDeployment(&model.Deployment{Job: "web", Version: 2, Status: c.status})
		p := scheduler.Schedule(w, []*api.Evaluation{{ID: 1, Job: "web", Priority: 50}}, scheduler.Options{}).Jobs[0]
		if !slices.ContainsFunc(p.Stops, func(s model.Stop) bool { return s.Allocation == 1 }) ||
			p.Status == api.EvalFailed {
			t.Errorf("%s, %v: %+v", c.status, c.drains, p)
		}
	}
}

// TestDrainOfUnhealthyInstanceWithCanary drains the node of an unhealthy instance that has a canary next to it. With
// stop-first, no other instance may move in the meantime. The canary stops first, so that the instance can move.
func TestDrainOfUnhealthyInstanceWithCanary(t *testing.T) {
	for _, c := range []struct {
		health api.HealthStatus
		stops  api.ID
	}{{api.HealthUnhealthy, 3}, {api.HealthHealthy, 2}} {
		w := &schedtest.World{}
		node := func(name string, drain *api.Drain) {
			w.PutNode(&api.Node{ID: name, Name: name, Status: api.NodeReady, Drain: drain, Ineligible: drain != nil,
				Resources: api.Resources{CPU: 4000, Memory: 4000},
				Drivers:   map[string]api.DriverInfo{"docker": {Detected: true, Healthy: true}}})
		}
		node("n1", nil)
		version := func(n uint64, image string) {
			task := api.DefaultTask("web")
			task.Image = image
			task.Count = 2
			task.Update.Canary = 1
			task.Migrate = api.Migrate{MaxParallel: 1, Order: api.OrderStopFirst}
			w.PutJob(&api.Job{Name: "web", Type: api.JobService, Priority: 50, Version: n, ModifyIndex: w.Index() + 1,
				Tasks: []*api.Task{task}})
		}
		version(1, "web:1")
		place := func(slot uint32, version uint64, node string, replaces api.ID) {
			w.Apply(&model.Plan{Jobs: []model.JobPlan{{Job: "web",
				Placements: []model.Placement{{Task: "web", Slot: slot, Version: version, Node: node,
					Replaces: replaces,
					Beside:   replaces != 0}}}}})
		}
		place(0, 1, "n1", 0)
		place(1, 1, "n1", 0)
		node("n2", nil)
		version(2, "web:2")
		w.PutDeployment(&model.Deployment{Job: "web", Version: 2, Status: api.DeploymentRunning,
			Tasks: []api.DeploymentTask{{Task: "web", Desired: 2, Canaries: 1}}})
		place(0, 2, "n2", 1)
		for id := range api.ID(2) {
			w.Report(id+1, api.PhaseRunning, model.FailureNone)
		}
		w.SetHealth(1, c.health)
		node("n1", &api.Drain{Stage: api.DrainMoving, By: "ada"})
		p := scheduler.Schedule(w, []*api.Evaluation{{ID: 1, Job: "web", Priority: 50}}, scheduler.Options{}).Jobs[0]
		if len(p.Stops) != 1 || p.Stops[0].Allocation != c.stops {
			t.Errorf("web[0] is %s: %+v", c.health, p)
		}
	}
}

// TestDrainWithoutWorkingVersion checks that nothing moves if the current version has failed and the previous one is
// broken. The message explains why. The drain continues as soon as the failed instance has been replaced.
func TestDrainWithoutWorkingVersion(t *testing.T) {
	w := &schedtest.World{}
	node := func(name string, drain *api.Drain) {
		w.PutNode(&api.Node{ID: name, Name: name, Status: api.NodeReady, Drain: drain, Ineligible: drain != nil,
			Resources: api.Resources{CPU: 4000, Memory: 4000},
			Drivers:   map[string]api.DriverInfo{"docker": {Detected: true, Healthy: true}}})
	}
	version := func(n uint64, image string) {
		task := api.DefaultTask("web")
		task.Image = image
		task.Count = 2
		task.Migrate = api.Migrate{MaxParallel: 1, Order: api.OrderStopFirst}
		w.PutJob(&api.Job{Name: "web", Type: api.JobService, Priority: 50, Version: n, ModifyIndex: w.Index() + 1,
			Tasks: []*api.Task{task}})
	}
	look := func() model.JobPlan {
		p := scheduler.Schedule(w, []*api.Evaluation{{ID: 1, Job: "web", Priority: 50}}, scheduler.Options{})
		w.Apply(p)
		return p.Jobs[0]
	}
	node("n1", nil)
	version(1, "web:1")
	look()
	w.Report(1, api.PhaseRunning, model.FailureNone)
	w.Report(2, api.PhaseFailed, model.FailureExit)
	node("n2", nil)
	version(2, "web:2")
	w.PutDeployment(&model.Deployment{Job: "web", Version: 2, Status: api.DeploymentFailed})
	node("n1", &api.Drain{Stage: api.DrainMoving, By: "ada"})

	p := look()
	if len(p.Placements) != 1 || p.Placements[0].Version != 2 || len(p.Stops) != 0 || p.Status != api.EvalBlocked ||
		!strings.Contains(wording.Reason(p.Message), "draining n1: web[0] will move when the update continues") {
		t.Errorf("want web[1] in version 2 and web[0] waiting, got %+v", p)
	}
	w.Report(3, api.PhaseRunning, model.FailureNone)
	w.SetHealth(3, api.HealthHealthy)
	if p := look(); len(p.Stops) != 1 || p.Stops[0].Allocation != 1 {
		t.Errorf("want web[0] stopped, got %+v", p)
	}
}

// A canary is migrated by stopping it and starting a new one. With start-first, the migration must wait until the old
// instance is healthy.
func TestDrainKeepsCanaryOfUnhealthyInstance(t *testing.T) {
	w := &schedtest.World{}
	for i, drain := range []*api.Drain{nil, {Stage: api.DrainMoving}} {
		name, version := []string{"n1", "n2"}[i], uint64(i+1)
		node := api.Node{ID: name, Name: name, Status: api.NodeReady, Resources: api.Resources{CPU: 4000, Memory: 4000},
			Drivers: map[string]api.DriverInfo{"docker": {Detected: true, Healthy: true}}}
		w.PutNode(new(node))
		task := api.DefaultTask("web")
		task.Image = "web:" + name
		task.Update.Canary = 1
		w.PutJob(&api.Job{Name: "web", Type: api.JobService, Priority: 50, Version: version, ModifyIndex: w.Index() + 1,
			Tasks: []*api.Task{task}})
		w.Apply(&model.Plan{Jobs: []model.JobPlan{{Job: "web", Placements: []model.Placement{
			{Task: "web", Version: version, Node: name, Replaces: api.ID(i), Beside: i > 0}}}}})
		w.Report(api.ID(i+1), api.PhaseRunning, model.FailureNone)
		node.Drain, node.Ineligible = drain, drain != nil
		w.PutNode(&node)
	}
	w.PutDeployment(&model.Deployment{Job: "web", Version: 2, Status: api.DeploymentRunning,
		Tasks: []api.DeploymentTask{{Task: "web", Desired: 1, Canaries: 1}}})
	schedule := func(old api.HealthStatus) model.JobPlan {
		w.SetHealth(1, old)
		return scheduler.Schedule(w, []*api.Evaluation{{ID: 1, Job: "web", Priority: 50}}, scheduler.Options{}).Jobs[0]
	}
	if p := schedule(api.HealthUnhealthy); len(p.Stops) > 0 || len(p.Explanations) != 1 {
		t.Errorf("want no stops and an explanation while the old instance is unhealthy, got %+v", p)
	}
	if p := schedule(api.HealthHealthy); len(p.Stops) != 1 || p.Stops[0].Allocation != 2 {
		t.Errorf("want the canary to stop once the old instance is healthy, got %+v", p)
	}
}
