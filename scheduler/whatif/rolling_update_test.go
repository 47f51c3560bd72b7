package whatif

import (
	"maps"
	"testing"
	"time"

	"pgregory.net/rapid"

	"cube/api"
	"cube/internal/model"
	"cube/scheduler"
)

// updated returns the number of live version 2 instances on each node, and the total number of older instances.
func (w world) updated() (nodes map[string]int, old int) {
	nodes = map[string]int{}
	for row := range w.JobRows("web") {
		if row.Live() && row.Version == 2 {
			nodes[row.Node]++
		} else if row.Live() {
			old++
		}
	}
	return nodes, old
}

// TestUpdateMatchesPlan checks that an update only gets stuck if the plan predicts it, and that an update that finishes
// with stop-first also finishes with the default order.
func TestUpdateMatchesPlan(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		nodes := rapid.SliceOfN(rapid.SampledFrom([]int64{400, 600, 1000}), 1, 3).Draw(t, "nodes")
		memory := rapid.SliceOfN(rapid.SampledFrom([]int64{100, 200, 300, 500}), 2, 2).Draw(t, "memory")
		count := rapid.IntRange(1, 4).Draw(t, "count")
		limit := rapid.SampledFrom([]string{"", "port", "distinct"}).Draw(t, "limit")
		stuck := map[string]bool{}
		for _, order := range []string{api.OrderAuto, api.OrderStopFirst, api.OrderStartFirst} {
			version := func(image string, memory int64) *api.Job {
				return webJob(count, func(t *api.Task) {
					t.Image = image
					t.Resources.Memory = memory
					t.Update.Order = order
					switch limit {
					case "port":
						t.Ports = []api.Port{{Label: "http", Static: 80}}
					case "distinct":
						t.Constraints = []api.Constraint{{Operator: api.OpDistinctHosts}}
					}
				})
			}
			w := newWorld(nodes...)
			w.settle(version("a", memory[0]))
			if w.running("web") < count {
				return
			}
			forecast := plan(w, version("b", memory[1])).Jobs[0].Tasks[0]
			w.settle(version("b", memory[1]))
			_, old := w.updated()
			stuck[order] = old > 0
			if stuck[order] != forecast.Stuck {
				t.Fatalf("%s: %d old instances are left, but the plan was %+v", order, old, forecast)
			}
		}
		if stuck[api.OrderAuto] && !stuck[api.OrderStopFirst] {
			t.Fatal("the default order got stuck, but stop-first did not")
		}
	})
}

func TestPlanCanaryWithStaticPort(t *testing.T) {
	job := func(image string) *api.Job {
		return webJob(1, func(t *api.Task) {
			t.Image = image
			t.Update.Canary = 1
			t.Ports = []api.Port{{Label: "http", Static: 80}}
		})
	}
	for stuck, w := range map[bool]world{true: newWorld(1000), false: newWorld(1000, 1000)} {
		w.settle(job("a"))
		if got := plan(w, job("b")).Jobs[0].Tasks[0]; got.Stuck != stuck || got.Gap != nil {
			t.Errorf("got %+v, want Stuck = %v and no gap", got, stuck)
		}
	}
}

func TestUpdateKeepsSpread(t *testing.T) {
	w := newWorld(1000, 4000)
	for _, image := range []string{"a", "b"} {
		w.settle(webJob(2, func(t *api.Task) {
			t.Image = image
			t.Spreads = []api.Spread{{Attribute: "node.name", Weight: 50}}
		}))
	}
	if got, _ := w.updated(); !maps.Equal(got, map[string]int{"n1": 1, "n2": 1}) {
		t.Errorf("got %v, want one instance on each node", got)
	}
}

func TestResumeRetriesFailedSuccessor(t *testing.T) {
	w := newWorld(1000)
	w.settle(webJob(1, nil))
	next := webJob(1, func(t *api.Task) { t.Image = "b" })
	next.Version = 2
	w.PutJob(next)
	placed := func() int {
		p := scheduler.Schedule(w, []*api.Evaluation{{ID: 1, Job: "web"}}, scheduler.Options{})
		w.Apply(p)
		return len(p.Jobs[0].Placements)
	}
	placed()
	for row := range w.JobRows("web") {
		if row.Version == 2 {
			w.Report(row.ID, api.PhaseFailed, model.FailureExit)
		}
	}
	before := placed()
	w.PutDeployment(&model.Deployment{Job: "web", Version: 2, Status: api.DeploymentRunning, Since: time.Unix(60, 0)})
	if after := placed(); before != 0 || after != 1 {
		t.Errorf("placed %d before and %d after the deployment was resumed, want 0 and 1", before, after)
	}
}
