package whatif

import (
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/internal/model"
	"cube/scheduler"
	"cube/scheduler/schedtest"
)

// world is a schedtest.World with the additional methods of State.
type world struct{ *schedtest.World }

func (w world) Ports(id api.ID) []api.PortBinding {
	_, ports, _ := w.Allocation(id)
	return ports
}

func (w world) NextVersion(job string) uint64 {
	if j := w.Job(job); j != nil {
		return j.Version + 1
	}
	return 1
}

// Rows and Waiting are stubs, because Plan does not call them.
func (w world) Rows() iter.Seq[model.AllocationRow]                 { return slices.Values([]model.AllocationRow(nil)) }
func (w world) Waiting(api.EvaluationStatus, int) []*api.Evaluation { return nil }

// newWorld returns a world with the nodes n1, n2 and so on. Each has 4 cores and the given memory.
func newWorld(memory ...int64) world {
	w := world{&schedtest.World{}}
	for i, m := range memory {
		name := fmt.Sprintf("n%d", i+1)
		w.PutNode(&api.Node{ID: name, Name: name, Datacenter: "dc1", Status: api.NodeReady,
			Resources: api.Resources{CPU: 4000, Memory: m, Disk: 1000},
			Drivers:   map[string]api.DriverInfo{"docker": {Detected: true, Healthy: true}},
			Devices:   []api.DeviceGroup{{Type: "gpu", IDs: []string{"g0", "g1"}}}})
	}
	return w
}

func webJob(count int, change func(*api.Task)) *api.Job {
	t := api.DefaultTask("web")
	t.Image, t.Count = "nginx:1", count
	if change != nil {
		change(t)
	}
	j := &api.Job{Name: "web", Type: api.JobService, Tasks: []*api.Task{t}}
	j.Canonicalize()
	return j
}

// settle registers the job and runs the scheduler and the nodes until the state converges.
func (w world) settle(j *api.Job) {
	next := *j
	next.Version = w.NextVersion(j.Name)
	next.ModifyIndex = w.Index() + 1
	w.PutJob(&next)
	for range 1000 {
		p := scheduler.Schedule(w, []*api.Evaluation{{ID: 1, Job: j.Name}}, scheduler.Options{})
		w.Apply(p)
		moved := !p.Empty()
		for row := range w.Allocations(j.Name) {
			switch {
			case row.Live() && row.Desired == api.DesiredStop:
				w.Report(row.ID, api.PhaseComplete, model.FailureNone)
			case row.Live() && row.Phase != api.PhaseRunning:
				w.Report(row.ID, api.PhaseRunning, model.FailureNone)
			default:
				continue
			}
			moved = true
		}
		if !moved {
			return
		}
	}
}

func (w world) running(job string) (n int) {
	for row := range w.JobRows(job) {
		if row.Live() {
			n++
		}
	}
	return n
}

func plan(w world, jobs ...*api.Job) *api.Forecast { return Plan(w, jobs, scheduler.Options{}) }

func TestPlanNewJob(t *testing.T) {
	w := newWorld(1000, 1000)
	f := plan(w, webJob(2, nil))
	want := []api.JobForecast{{Name: "web", Version: 1, Changed: true, Diff: f.Jobs[0].Diff,
		Tasks: []api.TaskForecast{{Task: "web", Effect: api.EffectCreate, Wanted: 2, Place: 2,
			Nodes: []api.NodeCount{{Node: "n1", Count: 1}, {Node: "n2", Count: 1}}}}}}
	if diff := cmp.Diff(want, f.Jobs); diff != "" || f.CheckIndex != 0 || !f.Changes() {
		t.Errorf("check index %d: %s", f.CheckIndex, diff)
	}
	if w.Job("web") != nil || w.running("web") > 0 {
		t.Error("planning changed the state")
	}
}

func TestPlanChanges(t *testing.T) {
	for _, c := range []struct {
		name    string
		memory  []int64
		from    *api.Job
		to      *api.Job
		want    api.TaskForecast
		explain string
	}{
		{"a count", []int64{1000}, webJob(2, nil), webJob(3, nil),
			api.TaskForecast{Effect: api.EffectInPlace, Wanted: 3, InPlace: 2, Place: 1,
				Nodes: []api.NodeCount{{Node: "n1", Count: 1}}}, ""},
		{"fewer", []int64{1000}, webJob(3, nil), webJob(1, nil),
			api.TaskForecast{Effect: api.EffectInPlace, Wanted: 1, InPlace: 1, Stop: 2}, ""},
		{"another image", []int64{1000}, webJob(3, nil), webJob(3, func(t *api.Task) { t.Image = "nginx:2" }),
			api.TaskForecast{Effect: api.EffectDestructive, Wanted: 3, Replace: 3,
				Nodes: []api.NodeCount{{Node: "n1", Count: 3}}}, ""},
		{"more memory than is there beside the old ones", []int64{1000},
			webJob(1, func(t *api.Task) { t.Resources.Memory = 600 }),
			webJob(1, func(t *api.Task) { t.Resources.Memory = 900 }),
			api.TaskForecast{Effect: api.EffectDestructive, Wanted: 1, Replace: 1,
				Gap:   &api.Gap{Instances: 1, RawReason: reason.OrderNoRoom.New()},
				Nodes: []api.NodeCount{{Node: "n1", Count: 1}}}, ""},
		{"more than fits at all", []int64{1000}, webJob(2, func(t *api.Task) { t.Resources.Memory = 400 }),
			webJob(2, func(t *api.Task) { t.Resources.Memory = 700 }),
			api.TaskForecast{Effect: api.EffectDestructive, Wanted: 2, Replace: 2, Stuck: true},
			"web: 1 of 2 instances not placed: not enough memory on the only node (700 MiB requested, 300 MiB free)"},
		{"a port and a device of the old one", []int64{1000}, webJob(1, func(t *api.Task) {
			t.Ports, t.Devices = []api.Port{{Label: "http", Static: 80}}, []api.DeviceRequest{{Type: "gpu", Count: 2}}
		}), webJob(1, func(t *api.Task) {
			t.Image = "nginx:2"
			t.Ports = []api.Port{{Label: "http", Static: 80}}
			t.Devices = []api.DeviceRequest{{Type: "gpu", Count: 2}}
		}), api.TaskForecast{Effect: api.EffectDestructive, Wanted: 1, Replace: 1,
			Gap:   &api.Gap{Instances: 1, RawReason: reason.OrderStaticPort.New(80)},
			Nodes: []api.NodeCount{{Node: "n1", Count: 1}}}, ""},
		{"a constraint that its node does not meet", []int64{1000, 1000}, webJob(1, nil), webJob(1, func(t *api.Task) {
			t.Constraints = []api.Constraint{{Attribute: "attr.class", Value: "edge"}}
		}), api.TaskForecast{Effect: api.EffectInPlace, Wanted: 1, Replace: 1, Stuck: true},
			"web: 1 of 1 instance not placed: both nodes do not meet constraint attr.class = edge (found: not set)"},
	} {
		w := newWorld(c.memory...)
		w.settle(c.from)
		before := w.Index()
		f := plan(w, c.to)
		got := f.Jobs[0].Tasks[0]
		explained := ""
		if got.Explanation != nil {
			explained = wording.Explanation(got.Explanation, time.Time{})[0]
			got.Explanation = nil
		}
		c.want.Task = "web"
		order := api.OrderStartFirst
		if c.want.Gap != nil {
			order = api.OrderStopFirst
		}
		if c.want.Replace > 0 && !c.want.Stuck {
			c.want.RollOut = c.to.Tasks[0].RollOut(c.to.Type, c.want.Replace, order)
		}
		if diff := cmp.Diff(c.want, got); diff != "" || explained != c.explain {
			t.Errorf("%s: %q %s", c.name, explained, diff)
		}
		if w.Index() != before || f.CheckIndex != w.Job("web").ModifyIndex || f.Jobs[0].Version != 2 {
			t.Errorf("%s: index %d, was %d; check index %d; version %d", c.name, w.Index(), before, f.CheckIndex,
				f.Jobs[0].Version)
		}
	}
}

func TestPlanUnchangedJob(t *testing.T) {
	w := newWorld(1000)
	w.settle(webJob(2, nil))
	f := plan(w, webJob(2, nil))
	if f.Changes() || f.Jobs[0].Version != 1 || f.Jobs[0].Tasks != nil || f.Jobs[0].Diff.Kind != api.DiffNone {
		t.Errorf("%+v", f.Jobs[0])
	}
	stopped := *w.Job("web")
	stopped.Stopped = true
	w.PutJob(&stopped)
	if f := plan(w, webJob(2, nil)); !f.Changes() || !f.Jobs[0].Starts ||
		f.Jobs[0].Tasks[0].Effect != api.EffectCreate {
		t.Errorf("a stopped job: %+v", f.Jobs[0])
	}
}

func TestPlanAddedAndRemovedTasks(t *testing.T) {
	w := newWorld(1000)
	w.settle(webJob(2, nil))
	next := webJob(2, nil)
	next.Tasks[0].Name = "api"
	got := plan(w, next).Jobs[0].Tasks
	want := []api.TaskForecast{{Task: "api", Effect: api.EffectCreate, Wanted: 2, Place: 2,
		Nodes: []api.NodeCount{{Node: "n1", Count: 2}}},
		{Task: "web", Effect: api.EffectRemove, Stop: 2}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

// TestPlanSeveralJobs checks that the jobs in one file compete for the same resources.
func TestPlanSeveralJobs(t *testing.T) {
	w := newWorld(1000)
	big := func(name string, priority int) *api.Job {
		j := webJob(1, func(t *api.Task) { t.Name, t.Resources.Memory = name, 600 })
		j.Name, j.Priority = name, priority
		return j
	}
	f := plan(w, big("low", 10), big("high", 90))
	if low, high := f.Jobs[0].Tasks[0], f.Jobs[1].Tasks[0]; low.Place != 0 || low.Explanation == nil ||
		high.Place != 1 || high.Explanation != nil {
		t.Errorf("low %+v, high %+v", low, high)
	}
}

func TestPlanKeepsCompletedInstances(t *testing.T) {
	w := newWorld(1000)
	batch := func(count int, image string) *api.Job {
		j := webJob(count, func(t *api.Task) { t.Image = image })
		j.Type = api.JobBatch
		return j
	}
	w.settle(batch(2, "one"))
	for row := range w.JobRows("web") {
		w.Report(row.ID, api.PhaseComplete, model.FailureNone)
	}
	if got := plan(w, batch(3, "one")).Jobs[0].Tasks[0]; got.Place != 1 {
		t.Errorf("count raised: %+v", got)
	}
	if got := plan(w, batch(2, "two")).Jobs[0].Tasks[0]; got.Place != 2 {
		t.Errorf("another image: %+v", got)
	}
}

// TestPlansAreAccurate compares the predicted effect of a plan with the actual one, in clusters with enough room for
// everything.
func TestPlansAreAccurate(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(8000, 8000, 8000)
		draw := func(label string) *api.Job {
			return webJob(rapid.IntRange(0, 6).Draw(t, label+" count"), func(task *api.Task) {
				task.Image = rapid.SampledFrom([]string{"a", "b"}).Draw(t, label+" image")
				task.Resources.Memory = rapid.Int64Range(6, 300).Draw(t, label+" memory")
				task.Ports = []api.Port{{Label: "http", To: rapid.IntRange(1, 2).Draw(t, label+" port")}}
			})
		}
		w.settle(draw("from"))
		before := map[api.ID]bool{}
		for row := range w.JobRows("web") {
			before[row.ID] = row.Live()
		}
		to := draw("to")
		f := plan(w, to)
		if f.Changes() {
			w.settle(to)
		}
		kept, fresh := 0, 0
		for row := range w.JobRows("web") {
			switch {
			case row.Live() && before[row.ID]:
				kept++
			case row.Live():
				fresh++
			}
		}
		if !f.Changes() {
			if fresh > 0 {
				t.Fatalf("%d new instances of an unchanged job", fresh)
			}
			return
		}
		got := f.Jobs[0].Tasks[0]
		if got.Keep+got.InPlace != kept || got.Replace+got.Place != fresh || got.Explanation != nil {
			t.Fatalf("%d stayed and %d were placed; the plan said %+v", kept, fresh, got)
		}
	})
}

// TestPlanJobOnEveryNode checks that a node that does not accept new instances keeps its old one, and that a node that
// no longer matches the job loses its instance.
func TestPlanJobOnEveryNode(t *testing.T) {
	job := func(change func(*api.Task)) *api.Job {
		j := webJob(1, change)
		j.Type = api.JobSystem
		return j
	}
	w := newWorld(1000, 1000, 1000, 1000)
	w.settle(job(nil))
	n2 := *w.node("n2")
	n2.Ineligible = true
	w.PutNode(&n2)
	for _, c := range []struct {
		what string
		job  *api.Job
		want api.TaskForecast
	}{
		{"a new image", job(func(t *api.Task) { t.Image = "nginx:2" }),
			api.TaskForecast{Wanted: 4, Keep: 1, Replace: 3}},
		{"fewer nodes", job(func(t *api.Task) {
			t.Constraints = []api.Constraint{{Attribute: "node.name", Operator: "!=", Value: "n4"}}
		}), api.TaskForecast{Wanted: 3, InPlace: 3, Stop: 1}},
		{"both", job(func(t *api.Task) {
			t.Image = "nginx:2"
			t.Constraints = []api.Constraint{{Attribute: "node.name", Operator: "!=", Value: "n4"}}
		}), api.TaskForecast{Wanted: 3, Keep: 1, Replace: 2, Stop: 1}},
	} {
		got := Plan(w, []*api.Job{c.job}, scheduler.Options{}).Jobs[0].Tasks[0]
		const want = "Instances are replaced 1 at a time (stop-first). Each new instance must run for at least 5s"
		if got.Replace > 0 && got.RollOut != want {
			t.Errorf("%s: %q, want %q", c.what, got.RollOut, want)
		}
		got.Task = ""
		got.Effect = ""
		got.RollOut = ""
		got.Gap = nil
		got.Nodes = nil
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", c.what, diff)
		}
	}
}

func (w world) node(id string) *api.Node {
	for n := range w.Nodes() {
		if n.ID == id {
			return n
		}
	}
	return nil
}

func TestPlanWaitsForUnplacedDependency(t *testing.T) {
	job := webJob(1, nil)
	waitsFor := map[string]string{"app": "proxy", "proxy": "web"}
	for name, on := range waitsFor {
		task := api.DefaultTask(name)
		task.Image, task.DependsOn = "nginx:1", []api.Dependency{{Task: on, Condition: api.DependHealthy}}
		job.Tasks = append(job.Tasks, task)
	}
	job.Task("web").Resources.Memory = 4000
	job.Canonicalize()
	for _, f := range plan(newWorld(8000), job).Jobs[0].Tasks {
		if f.Place != 1 || f.Explanation != nil {
			t.Errorf("although web fits: %+v", f)
		}
	}
	for _, f := range plan(newWorld(2000), job).Jobs[0].Tasks[:2] {
		if f.Place != 0 || f.Nodes != nil || f.Explanation == nil ||
			!strings.HasPrefix(wording.Reason(f.Explanation.Note), "waiting for "+waitsFor[f.Task]) {
			t.Errorf("although web does not fit: %+v", f)
		}
	}
}
