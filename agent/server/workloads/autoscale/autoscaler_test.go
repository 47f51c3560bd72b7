package autoscale

import (
	"context"
	"math"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/agent/server/core/loop"
	"cube/agent/server/core/loop/looptest"
	"cube/api"
	"cube/fsm"
	"cube/fsm/deployment"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

// autoscaleRig runs an Autoscaler for a task that starts with 4 instances and has a CPU target of 60%. The instances
// share the load evenly.
type autoscaleRig struct {
	*looptest.Cluster
	stop         func()
	readRequests func(ctx context.Context, edges, services []string) []map[string]rpc.RequestTotal

	guard  sync.Mutex                  // guards load and counts
	load   func(time.Duration) float64 // the sum of the instances' usage in percent, or NaN if it can't be measured
	counts []int                       // counts that the loop has written
}

func withAutoscaler(t *testing.T, load func(time.Duration) float64, test func(*autoscaleRig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &autoscaleRig{Cluster: looptest.New(t), load: load}
		r.submit("1")
		r.finishDeployment()
		r.elect()
		defer func() { r.stop() }()
		test(r)
	})
}

// submit registers a version that doesn't replace any instances.
func (r *autoscaleRig) submit(revision string) {
	job := r.Machine.Snapshot().Job("web").UserSpec()
	task := *job.Tasks[0]
	task.Count = 4
	task.Scale = &api.Scale{Min: 2, Max: 10, CPU: 60}
	task.Meta = map[string]string{"revision": revision}
	job.Tasks[0] = &task
	r.Apply(&fsm.RegisterJobs{Jobs: []*api.Job{job}})
	r.Schedule()
}

func (r *autoscaleRig) finishDeployment() {
	d := r.Machine.Snapshot().Deployment("web")
	step := deployment.Step{ID: d.ID, Seen: d.ModifyIndex, To: model.StepSucceed, Tasks: d.Tasks}
	r.Apply(&fsm.AdvanceDeployments{Moves: []deployment.Step{step}})
}

// elect starts a new loop, as a new leader would.
func (r *autoscaleRig) elect() {
	if r.stop != nil {
		r.stop()
	}
	start := time.Now()
	a := &Autoscaler{State: loop.State{Machine: r.Machine, Now: time.Now, Logger: hclog.NewNullLogger()},
		ReadRequests: r.readRequests}
	a.Apply = func(b fsm.Body) error {
		r.guard.Lock()
		defer r.guard.Unlock()
		r.counts = append(r.counts, b.(*fsm.ScaleJob).Count)
		return r.Write(b, "leader/autoscaler")
	}
	a.Measure = func(_ context.Context, s *fsm.Snapshot, rows []model.AllocationRow) (all []api.InstanceUsage) {
		for i, row := range rows {
			load := r.load(time.Since(start))
			if math.IsNaN(load) && i == 0 {
				continue
			} else if math.IsNaN(load) {
				load = 2000
			}
			all = append(all, api.InstanceUsage{Allocation: s.Text().Format(row.ID),
				Usage: api.Usage{CPU: int64(load) * row.Held.CPU / 100 / int64(len(rows)), At: time.Now()}})
		}
		return all
	}
	ctx, cancel := context.WithCancel(r.Context())
	done := make(chan error)
	go func() { done <- a.Run(ctx) }()
	r.stop = func() {
		cancel()
		if err := <-done; err != nil {
			r.Errorf("Run failed: %v", err)
		}
	}
}

// wait lets time pass, places instances, and returns the counts that the loop has written so far.
func (r *autoscaleRig) wait(d time.Duration) []int {
	for range d / autoscaleInterval {
		r.Sleep(autoscaleInterval)
		r.Schedule()
		r.Report(api.HealthHealthy)
	}
	r.guard.Lock()
	defer r.guard.Unlock()
	return slices.Clone(r.counts)
}

func (r *autoscaleRig) wantCounts(d time.Duration, want ...int) {
	r.Helper()
	if got := r.wait(d); !slices.Equal(got, want) {
		r.Fatalf("the loop wrote the counts %v, want %v", got, want)
	}
}

func constantLoad(load float64) func(time.Duration) float64 {
	return func(time.Duration) float64 { return load }
}

// TestSwingingLoadDoesNotFlap lets the load swing by 25% around the point where the autoscaler adds instances.
func TestSwingingLoadDoesNotFlap(t *testing.T) {
	for _, period := range []time.Duration{time.Minute, 4 * time.Minute, 11 * time.Minute, 30 * time.Minute} {
		withAutoscaler(t, func(d time.Duration) float64 {
			return 4 * 66 * (1 + 0.25*math.Sin(2*math.Pi*d.Seconds()/period.Seconds()))
		}, func(r *autoscaleRig) {
			counts := r.wait(time.Hour)
			r.Logf("period %s: %v", period, counts)
			if len(counts) > 4 || (len(counts) == 0 && period > time.Minute) {
				r.Errorf("period %s: the loop wrote the counts %v, want 1 to 4 changes", period, counts)
			}
		})
	}
}

func TestScalesDownOneStepAtATime(t *testing.T) {
	withAutoscaler(t, constantLoad(10), func(r *autoscaleRig) {
		r.wantCounts(10 * time.Minute)
		r.wantCounts(10*time.Minute, 3)
		r.wantCounts(time.Hour, 3, 2)
	})
}

func TestNoScalingIfOneInstanceIsNotMeasured(t *testing.T) {
	withAutoscaler(t, constantLoad(math.NaN()), func(r *autoscaleRig) { r.wantCounts(time.Hour) })
}

func TestNoScalingDuringDeployment(t *testing.T) {
	withAutoscaler(t, constantLoad(400), func(r *autoscaleRig) {
		r.wantCounts(45 * time.Second)
		r.submit("2")
		r.wantCounts(time.Hour)
		r.finishDeployment()
		r.wantCounts(45 * time.Second)
		r.wantCounts(time.Hour, 7)
	})
}

func TestNewLeaderObservesBeforeScaling(t *testing.T) {
	withAutoscaler(t, constantLoad(400), func(r *autoscaleRig) {
		r.wantCounts(45 * time.Second)
		r.elect()
		r.wantCounts(45 * time.Second)
		r.wantCounts(autoscaleInterval, 7)
	})
}

// A job can be purged and submitted again while the nodes are being measured. Its version number then starts over.
func TestDecisionDoesNotApplyToRecreatedJob(t *testing.T) {
	job := func(task string, submitted int64) *api.Job {
		return &api.Job{Version: 1, SubmittedAt: time.Unix(submitted, 0), Tasks: []*api.Task{{Name: task, Count: 4}}}
	}
	measured := &autoscaledTask{job: job("web", 1), scaleInput: scaleInput{count: 4}}
	if !measured.sameIn(job("web", 1), "web") {
		t.Error("the decision doesn't apply to the unchanged job")
	}
	for _, j := range []*api.Job{nil, job("web", 2), job("api", 2)} {
		if measured.sameIn(j, "web") {
			t.Errorf("the decision applies to %+v", j)
		}
	}
}
