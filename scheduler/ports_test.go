package scheduler_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/internal/model"
	"cube/scheduler"
	"cube/scheduler/schedtest"
)

// portWorld returns a world with one node and a service that requests dynamic ports. Only the given number of ports are
// free.
func portWorld(count, ports, free int) *schedtest.World {
	w := &schedtest.World{}
	w.PutNode(&api.Node{ID: "n1", Name: "n1", Status: api.NodeReady,
		Resources: api.Resources{CPU: 64000, Memory: 1 << 20},
		Drivers:   map[string]api.DriverInfo{"docker": {Detected: true, Healthy: true}}})
	t := api.DefaultTask("web")
	t.Count = count
	for i := range ports {
		t.Ports = append(t.Ports, api.Port{Label: string(rune('a' + i))})
	}
	w.PutJob(&api.Job{Name: "web", Type: api.JobService, Version: 1, Tasks: []*api.Task{t}})
	var held []api.PortBinding
	for port := api.MinDynamicPort; port <= api.MaxDynamicPort-free; port++ {
		held = append(held, api.PortBinding{Host: port, To: port})
	}
	w.PutAllocation(model.AllocationRow{Job: "hog", Task: "hog", Node: "n1"}, held)
	return w
}

func scheduleWeb(w *schedtest.World) model.JobPlan {
	p := scheduler.Schedule(w, []*api.Evaluation{{ID: 1, Job: "web"}}, scheduler.Options{})
	w.Apply(p)
	return p.Jobs[0]
}

// TestDynamicPortsRunOut places instances with two ports each on a node with five free ports. The third instance does
// not fit.
func TestDynamicPortsRunOut(t *testing.T) {
	j := scheduleWeb(portWorld(3, 2, 5))
	seen := map[int]bool{}
	for _, p := range j.Placements {
		for _, b := range p.Ports {
			if b.Host <= api.MaxDynamicPort-5 || b.Host > api.MaxDynamicPort || b.To != b.Host || seen[b.Host] {
				t.Errorf("%s[%d] has %+v", p.Task, p.Slot, b)
			}
			seen[b.Host] = true
		}
	}
	if len(j.Placements) != 2 || len(seen) != 4 {
		t.Errorf("placed %d instances with %d ports, want 2 with 4", len(j.Placements), len(seen))
	}
	const want = "web: 1 of 3 instances not placed: not enough dynamic ports on the only node (2 requested, 1 free)"
	if got := wording.Explanation(&j.Explanations[0], time.Time{}); len(got) != 1 || got[0] != want {
		t.Errorf("explanation is %q, want %q", got, want)
	}
}

// TestDynamicPortsRotate checks that a port is not reused immediately after it has been freed.
func TestDynamicPortsRotate(t *testing.T) {
	w := portWorld(1, 1, api.MaxDynamicPort-api.MinDynamicPort+1)
	seen := map[int]bool{}
	for range 20 {
		j := scheduleWeb(w)
		port := j.Placements[0].Ports[0].Host
		if seen[port] || port == api.MinDynamicPort {
			t.Fatalf("port %d is used again after %d others", port, len(seen))
		}
		seen[port] = true
		for row := range w.Allocations("web") {
			w.Report(row.ID, api.PhaseLost, model.FailureNone)
		}
	}
}

// TestSidecarsNeedRoom checks the resources reserved for an instance. For each resource, the instance needs either the
// total for its main container and sidecars or the amount for a prestart hook, whichever is greater.
func TestSidecarsNeedRoom(t *testing.T) {
	w := &schedtest.World{}
	w.PutNode(&api.Node{ID: "n1", Name: "n1", Status: api.NodeReady, Resources: api.Resources{CPU: 64000, Memory: 1000},
		Drivers: map[string]api.DriverInfo{"docker": {Detected: true, Healthy: true}}})
	task := api.DefaultTask("web")
	task.Count = 3
	task.Parts = []api.TaskPart{api.DefaultPart(api.KindPrestart, "migrate"), api.DefaultPart(api.KindSidecar, "proxy")}
	task.Parts[0].Resources = api.Resources{CPU: 1000, Memory: 100}
	task.Parts[1].Resources = api.Resources{CPU: 100, Memory: 300}
	w.PutJob(&api.Job{Name: "web", Type: api.JobService, Version: 1, Tasks: []*api.Task{task}})
	j := scheduleWeb(w)
	if want := (api.Resources{CPU: 1000, Memory: 428}); len(j.Placements) != 2 || j.Placements[0].Held != want {
		t.Errorf("placed %+v; want two that hold %+v each", j.Placements, want)
	}
	const want = "web: 1 of 3 instances not placed: not enough memory on the only node (428 MiB requested, " +
		"144 MiB free)"
	if got := wording.Explanation(&j.Explanations[0], time.Time{}); len(got) != 1 || got[0] != want {
		t.Errorf("explanation is %q, want %q", got, want)
	}
}

func TestDynamicPortsAreShared(t *testing.T) {
	place := func(w *schedtest.World, name string) int {
		job := *w.Job("web")
		job.Name = name
		w.PutJob(&job)
		p := scheduler.Schedule(w, []*api.Evaluation{{ID: 1, Job: name}}, scheduler.Options{})
		w.Apply(p)
		return 60 * len(p.Jobs[0].Placements)
	}
	const all = api.MaxDynamicPort - api.MinDynamicPort + 1
	w := portWorld(250, 60, all)
	got := [...]int{place(w, "blog:a"), place(w, "blog:b"), place(w, "shop:a"), place(portWorld(250, 60, all), "alone")}
	if want := [...]int{9600, 0, 1920, 12000}; got != want {
		t.Errorf("the jobs got %v ports, want %v", got, want)
	}
}

func TestWellKnownPortsAreAssignedLast(t *testing.T) {
	const mongoDB = 27017
	j := scheduleWeb(portWorld(83, 60, api.MaxDynamicPort-27000))
	if len(j.Placements) != 83 {
		t.Fatalf("placed %d instances", len(j.Placements))
	}
	for _, p := range j.Placements {
		if slices.ContainsFunc(p.Ports, func(b api.PortBinding) bool { return b.Host == mongoDB }) {
			t.Errorf("web[%d] has port %d", p.Slot, mongoDB)
		}
	}
}

func TestStaticPortsCannotUseUpTheDynamicRange(t *testing.T) {
	w, placed := portWorld(1, 0, api.MaxDynamicPort-api.MinDynamicPort+1), 0
	for first := api.MinDynamicPort; first < api.MaxDynamicPort; first += 60 {
		task := api.DefaultTask("web")
		for port := first; port < first+60; port++ {
			task.Ports = append(task.Ports, api.Port{Label: fmt.Sprint("p", port), Static: port})
		}
		name := fmt.Sprint("blog:web", first)
		w.PutJob(&api.Job{Name: name, Type: api.JobService, Version: 1, Tasks: []*api.Task{task}})
		p := scheduler.Schedule(w, []*api.Evaluation{{ID: 1, Job: name}}, scheduler.Options{})
		w.Apply(p)
		placed += 60 * len(p.Jobs[0].Placements)
	}
	if placed != 9600 {
		t.Errorf("the namespace got %d ports, want 9600", placed)
	}
}

func TestAgentsPortIsNotAssigned(t *testing.T) {
	w := &schedtest.World{}
	w.PutNode(&api.Node{ID: "n1", Name: "n1", Status: api.NodeReady,
		Resources:  api.Resources{CPU: 64000, Memory: 1 << 20},
		Attributes: map[string]string{api.AttributeAgentPorts: "127.0.0.1:5555/tcp"},
		Drivers:    map[string]api.DriverInfo{"docker": {Detected: true, Healthy: true}}})
	task := api.DefaultTask("web")
	task.Ports = []api.Port{{Label: "http", Static: 5555, Public: new(true)}}
	w.PutJob(&api.Job{Name: "web", Type: api.JobService, Version: 1, Tasks: []*api.Task{task}})
	j := scheduleWeb(w)
	if len(j.Placements) != 0 {
		t.Fatalf("placed %+v", j.Placements)
	}
	const want = "web: 1 of 1 instance not placed: port 5555 is in use on the only node (used by Cube itself, so choose another port)"
	if got := wording.Explanation(&j.Explanations[0], time.Time{}); len(got) != 1 || got[0] != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
