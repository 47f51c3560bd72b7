package scheduler_test

import (
	"testing"

	"cube/api"
	"cube/internal/model"
	"cube/scheduler"
	"cube/scheduler/schedtest"
)

// TestDrainWithCanaries drains n1 while a deployment has a canary. Afterward, the task must have the requested number
// of canaries, and all other instances must run the previous version. With start-first, every slot must have a healthy
// instance at all times.
func TestDrainWithCanaries(t *testing.T) {
	for _, c := range []struct {
		name        string
		count       int
		oldNode     string // of the old instances
		canaryNode  string
		order       string
		canaryStays bool // the drain must not replace the canary
	}{
		{name: "old instances and canary on the drained node",
			count: 3, oldNode: "n1", canaryNode: "n1", order: api.OrderStartFirst},
		{name: "old instances on the drained node",
			count: 3, oldNode: "n1", canaryNode: "n2", order: api.OrderStartFirst},
		{name: "canary on the drained node",
			count: 3, oldNode: "n2", canaryNode: "n1", order: api.OrderStartFirst},
		{name: "single instance and its canary on the drained node",
			count: 1, oldNode: "n1", canaryNode: "n1", order: api.OrderStartFirst},
		{name: "canary of a single instance on the drained node",
			count: 1, oldNode: "n2", canaryNode: "n1", order: api.OrderStartFirst},
		{name: "single instance on the drained node",
			count: 1, oldNode: "n1", canaryNode: "n2", order: api.OrderStartFirst},
		{name: "canary on the drained node with stop-first",
			count: 3, oldNode: "n2", canaryNode: "n1", order: api.OrderStopFirst},
		{name: "nothing on the drained node",
			count: 3, oldNode: "n2", canaryNode: "n2", order: api.OrderStartFirst, canaryStays: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := &schedtest.World{}
			node := func(name string, drain *api.Drain) {
				w.PutNode(&api.Node{ID: name, Name: name, Status: api.NodeReady, Drain: drain, Ineligible: drain != nil,
					Resources: api.Resources{CPU: 4000, Memory: 4000},
					Drivers:   map[string]api.DriverInfo{"docker": {Detected: true, Healthy: true}}})
			}
			place := func(slot, version int, node string, replaces api.ID) {
				w.Apply(&model.Plan{Jobs: []model.JobPlan{{Job: "web",
					Placements: []model.Placement{{Task: "web", Slot: uint32(slot), Version: uint64(version),
						Node:     node,
						Replaces: replaces, Beside: replaces != 0}}}}})
			}
			act := func() {
				for row := range w.Allocations("web") {
					if row.Live() && row.Desired == api.DesiredStop {
						w.Report(row.ID, api.PhaseComplete, model.FailureNone)
					} else if row.Live() {
						w.Report(row.ID, api.PhaseRunning, model.FailureNone)
					}
				}
			}
			node("n1", nil)
			node("n2", nil)
			for n, image := range []string{"v1", "v2"} {
				task := api.DefaultTask("web")
				task.Image = image
				task.Count = c.count
				task.Migrate.Order = c.order
				task.Update.Canary = 1
				w.PutJob(&api.Job{Name: "web", Type: api.JobService, Priority: 50, Version: uint64(n + 1),
					ModifyIndex: w.Index() + 1, Tasks: []*api.Task{task}})
				for slot := 0; n == 0 && slot < c.count; slot++ {
					place(slot, 1, c.oldNode, 0)
				}
			}
			w.PutDeployment(&model.Deployment{Job: "web", Version: 2, Status: api.DeploymentRunning,
				Tasks: []api.DeploymentTask{{Task: "web", Canaries: 1, Desired: c.count}}})
			place(0, 2, c.canaryNode, 1)
			act()
			node("n1", &api.Drain{Stage: api.DrainMoving, By: "ada"})
			for range 20 {
				w.Apply(scheduler.Schedule(w, []*api.Evaluation{{ID: 1, Job: "web", Priority: 50}},
					scheduler.Options{}))
				if c.order == api.OrderStartFirst {
					healthy := map[uint32]bool{}
					for row := range w.Allocations("web") {
						healthy[row.Slot] = healthy[row.Slot] || (row.Wanted() &&
							row.Health == api.HealthHealthy)
					}
					for slot, ok := range healthy {
						if !ok {
							t.Fatalf("web[%d] has no healthy instance", slot)
						}
					}
				}
				act()
			}
			versions := map[uint64]int{}
			for row := range w.Allocations("web") {
				if row.Live() {
					versions[row.Version]++
				}
				if row.Live() && row.Node == "n1" {
					t.Errorf("web[%d] of version %d is still on n1", row.Slot, row.Version)
				}
				if row.Version == 2 && !row.Live() && c.canaryStays {
					t.Errorf("the canary %d has moved", row.ID)
				}
			}
			if versions[1] != c.count || versions[2] != 1 {
				t.Errorf("instances by version: %v", versions)
			}
		})
	}
}
