package scheduling

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/agent/server/core/loop"
	"cube/agent/server/core/loop/looptest"
	"cube/api"
	"cube/fsm"
	"cube/internal/model"
	"cube/scheduler"
)

// tenants is a cluster that has no nodes until its jobs are waiting.
type tenants struct{ *looptest.Cluster }

func newTenants(t *testing.T) tenants {
	c := tenants{&looptest.Cluster{T: t, Machine: fsm.New()}}
	c.Apply(&fsm.InitCluster{ClusterID: "c"})
	return c
}

func service(name string, count int, cpu, memory int64) *api.Job {
	task := api.DefaultTask("main")
	task.Image = "cube/hello:1"
	task.Count = count
	task.Resources = api.Resources{CPU: cpu, Memory: memory}
	job := &api.Job{Name: name, Type: api.JobService, Priority: 50, Tasks: []*api.Task{task}}
	job.Canonicalize()
	return job
}

func (c tenants) submit(jobs ...*api.Job) {
	for _, job := range jobs {
		c.Apply(&fsm.RegisterJobs{Jobs: []*api.Job{job}})
	}
	c.settle()
}

// addNode adds 9 cores and 18 GiB, as in the paper on dominant resource fairness.
func (c tenants) addNode() {
	c.Apply(&fsm.RegisterNode{Ready: true, Node: &api.Node{ID: "n1", Name: "n1",
		Resources: api.Resources{CPU: 9000, Memory: 18 << 10, Disk: 1 << 20},
		Devices:   []api.DeviceGroup{{Type: "gpu", IDs: []string{"0", "1", "2", "3"}}},
		Drivers:   map[string]api.DriverInfo{"docker": {Detected: true, Healthy: true}}}})
	c.settle()
}

func (c tenants) newLoop() *Loop {
	return &Loop{
		State: loop.State{Machine: c.Machine, Now: time.Now, Logger: hclog.NewNullLogger()},
		Begin: func(p *model.Plan) func() (fsm.Result, error) {
			return func() (fsm.Result, error) { return fsm.Result{}, c.Write(&fsm.CommitPlan{Plan: p}, "") }
		},
		Options:       func(time.Time) scheduler.Options { return scheduler.Options{} },
		RecordMetrics: func(time.Duration, int, int) {},
	}
}

func (c tenants) settle() {
	l := c.newLoop()
	for plans := 0; len(c.Machine.Snapshot().Runnable(1)) > 0; plans++ {
		if _, err := l.pass(time.Now()); err != nil || plans > 110 {
			c.Fatalf("not done after %d plans: %v", plans, err)
		}
	}
}

func (c tenants) has(namespace string, least, most int64) {
	c.Helper()
	if n := c.Machine.Snapshot().Namespace(namespace).Used.Instances; n < least || n > most {
		c.Errorf("%s has %d instances, want %d to %d", namespace, n, least, most)
	}
}

func TestDominantResourceFairness(t *testing.T) {
	c := newTenants(t)
	c.submit(service("a:web", 10, 1000, 4<<10), service("b:web", 10, 3000, 1<<10))
	c.addNode()
	c.has("a", 3, 3)
	c.has("b", 2, 2)
}

func TestManyJobsGainNoShare(t *testing.T) {
	c := newTenants(t)
	var jobs []*api.Job
	for i := range batchEvaluations + 200 {
		jobs = append(jobs, service(fmt.Sprint("a:job-", i), 1, 450, 64))
	}
	c.submit(append(jobs, service("b:web", 100, 450, 64))...)
	c.addNode()
	c.has("b", 9, 11)
}

func TestSmallInstancesTakeFewTurns(t *testing.T) {
	c := newTenants(t)
	c.submit(service("a:web", 900, 10, 16), service("b:web", 900, 10, 16), service("c:too-large", 1, 99000, 16))
	c.addNode()
	c.has("a", 440, 460)
	c.has("b", 440, 460)
}

func TestPriorityComesBeforeFairness(t *testing.T) {
	c := newTenants(t)
	urgent := service("b:web", 8, 1000, 64)
	urgent.Priority = 60
	c.submit(service("a:web", 9, 1000, 64), urgent)
	c.addNode()
	c.has("b", 8, 8)
}

func TestUpdateKeepsItsRoom(t *testing.T) {
	c := newTenants(t)
	c.addNode()
	c.submit(service("web", 3, 3000, 64))
	c.Report(api.HealthHealthy)
	next := service("web", 3, 3000, 64)
	next.Tasks[0].Image = "cube/hello:2"
	c.submit(service("b:waiting", 1, 3000, 64), next)
	c.Report(api.HealthHealthy)
	c.has(api.DefaultNamespace, 2, 2) // the first instance has stopped
	c.settle()
	c.has(api.DefaultNamespace, 3, 3)
}

func TestReplacementGainsNoShare(t *testing.T) {
	c := newTenants(t)
	c.addNode()
	c.submit(service("web", 40, 450, 64))
	c.Report(api.HealthHealthy)
	first := slices.Collect(c.Machine.Snapshot().JobRows("web"))[0]
	c.Apply(&fsm.StopAllocation{ID: first.ID})
	c.submit(service("b:web", 40, 450, 64))
	c.Report(api.HealthHealthy)
	c.has(api.DefaultNamespace, 19, 19)
	larger := *c.Machine.Snapshot().Node("n1")
	larger.Resources.CPU *= 2
	c.Apply(&fsm.RegisterNode{Ready: true, Node: &larger})
	c.settle()
	c.has("b", 19, 20)
}

func TestDevicesAndDiskAreShared(t *testing.T) {
	for name, ask := range map[string]func(*api.Task){
		"disk": func(t *api.Task) { t.Resources.Disk = 1 << 18 },
		"gpu":  func(t *api.Task) { t.Devices = []api.DeviceRequest{{Type: "gpu", Count: 1, Share: api.WholeDevice}} },
	} {
		t.Run(name, func(t *testing.T) {
			c := newTenants(t)
			a, b := service("a:web", 4, 10, 16), service("b:web", 4, 10, 16)
			ask(a.Tasks[0])
			ask(b.Tasks[0])
			c.submit(a, b)
			c.addNode()
			c.has("a", 2, 2)
			c.has("b", 2, 2)
		})
	}
}

func TestHugeNodeDoesNotProlongTurns(t *testing.T) {
	c := newTenants(t)
	c.Apply(&fsm.RegisterNode{Ready: true, Node: &api.Node{ID: "liar", Name: "liar",
		Resources: api.Resources{CPU: 1 << 40, Memory: 1 << 40, Disk: 1 << 40}}})
	c.submit(service("a:web", 20, 450, 64), service("b:web", 20, 450, 64))
	c.addNode()
	c.has("b", 8, 12)
}

func TestStopsOvertakeABacklog(t *testing.T) {
	c := newTenants(t)
	c.addNode()
	c.submit(service("stop:web", 2, 10, 16), service("down:web", 2, 10, 16), service("up:web", 2, 10, 16))
	for i := range batchEvaluations + 200 {
		job := service(fmt.Sprint("flood:job-", i), 1, 450, 64)
		job.Priority = 60
		c.Apply(&fsm.RegisterJobs{Jobs: []*api.Job{job}})
	}
	c.Apply(&fsm.StopJob{Name: "stop:web"})
	c.Apply(&fsm.ScaleJob{Name: "down:web", Count: 1})
	c.Apply(&fsm.ScaleJob{Name: "up:web", Count: 3})
	l := c.newLoop()
	plan := func(done map[string]bool) {
		t.Helper()
		if _, err := l.pass(time.Now()); err != nil {
			t.Fatal(err)
		}
		for job, want := range done {
			if got := c.Machine.Snapshot().Open(job) == nil; got != want {
				t.Errorf("%s is done: got %t, want %t", job, got, want)
			}
		}
	}
	plan(map[string]bool{"stop:web": true, "down:web": true, "up:web": false, "flood:job-0": false})
	c.Apply(&fsm.StopJob{Name: "down:web"})
	plan(map[string]bool{"flood:job-0": true}) // Stops don't starve the rest.
}

func TestRepairsOnlyOvertakeEqualPriorities(t *testing.T) {
	for name, writes := range map[string][]fsm.Body{
		"failed node": {&fsm.NodesDown{Nodes: []string{"n1"}}},
		"revert": {&fsm.RegisterJobs{Jobs: []*api.Job{service("web", 2, 20, 16)}},
			&fsm.RevertJob{Name: "web", To: "1"}},
	} {
		for higherBy, want := range []int{1, 0} {
			c := newTenants(t)
			c.addNode()
			c.submit(service("web", 2, 10, 16))
			flood := service("flood", entryChanges, 10, 16)
			flood.Priority += higherBy
			c.Apply(&fsm.RegisterJobs{Jobs: []*api.Job{flood}})
			for _, w := range writes {
				c.Apply(w)
			}
			snapshot := c.Machine.Snapshot()
			if got := len(urgentBatch(snapshot, snapshot.Runnable(batchEvaluations))); got != want {
				t.Errorf("%s, behind a priority that is higher by %d: %d urgent evaluations", name, higherBy, got)
			}
		}
	}
}
