package status

import (
	"fmt"
	"testing"
	"time"

	"cube/agent/server/workloads/jobs"
	"cube/api"
	"cube/fsm"
	"cube/internal/model"
	"cube/scheduler"
	"cube/scheduler/whatif"
)

// healthyState is a cluster in which all instances are running. Each job has 100 of them.
type healthyState struct {
	*fsm.Machine
	t   testing.TB
	seq uint64
}

func newHealthyState(t testing.TB, nodes, jobs int) *healthyState {
	h := &healthyState{Machine: fsm.New(), t: t}
	h.do(&fsm.InitCluster{ClusterID: "c1"})
	for i := range nodes {
		h.do(&fsm.RegisterNode{Ready: true, Node: &api.Node{ID: fmt.Sprint("n", i), Name: fmt.Sprint("n", i),
			Incarnation: 1, Resources: api.Resources{CPU: 64_000, Memory: 65_536, Disk: 1 << 20},
			Drivers: map[string]api.DriverInfo{"docker": {Detected: true, Healthy: true}}}})
	}
	for i := range jobs {
		task := api.DefaultTask(fmt.Sprint("job", i))
		task.Image = "hello"
		task.Count = 100
		task.Resources = api.Resources{CPU: 100, Memory: 128}
		j := &api.Job{Name: task.Name, Type: api.JobService, Tasks: []*api.Task{task}}
		j.Canonicalize()
		h.do(&fsm.RegisterJobs{Jobs: []*api.Job{j}})
	}
	for s := h.Snapshot(); len(s.Runnable(1)) > 0; s = h.Snapshot() {
		o := scheduler.Options{Algorithm: api.AlgorithmSpread}
		h.do(&fsm.CommitPlan{Plan: scheduler.Schedule(s, s.Runnable(500), o)})
	}
	for j := range h.Snapshot().Jobs() {
		h.report(j.Name, api.HealthHealthy)
	}
	return h
}

func (h *healthyState) do(body fsm.Body) {
	if r := h.Apply(h.Snapshot().Index()+1, &fsm.Command{At: 1, Body: body}); r.Err != nil {
		h.t.Fatal(r.Err)
	}
}

func (h *healthyState) report(job string, health api.HealthStatus) {
	h.seq++
	var update fsm.UpdateStatuses
	for row := range h.Snapshot().JobRows(job) {
		update.Reports = append(update.Reports, fsm.NodeReport{Node: row.Node,
			Statuses: []model.AllocationStatus{{ID: row.ID, Seq: h.seq, Phase: api.PhaseRunning, Health: health}}})
	}
	h.do(&update)
}

func (h *healthyState) inspect(wasFine map[string]uint64) ([]api.Problem, map[string]uint64) {
	return jobs.Problems(h.Snapshot(), scheduler.Options{}, time.Unix(3600, 0), wasFine)
}

func TestRememberedJobsAreScannedAgainWhenTheyChange(t *testing.T) {
	h := newHealthyState(t, 2, 2)
	problems, fine := h.inspect(nil)
	if len(problems) != 0 || len(fine) != 2 {
		t.Fatalf("got problems %v and fine jobs %v", problems, fine)
	}
	h.report("job1", api.HealthUnhealthy)
	for range 2 {
		problems, fine = h.inspect(fine)
		if len(fine) != 1 || len(problems) != 1 || problems[0].Headline() != "job1: 100 of 100 instances unhealthy" {
			t.Errorf("got problems %v and fine jobs %v", problems, fine)
		}
	}
}

// BenchmarkClusterStatus measures the parts of the status with 5,000 nodes and a million instances. Only the counts and
// the forecast are computed for each request.
func BenchmarkClusterStatus(b *testing.B) {
	h := newHealthyState(b, 5000, 10_000)
	_, fine := h.inspect(nil)
	for name, part := range map[string]func(){
		"counts":           func() { clusterStatus(owner, h.Snapshot(), nil) },
		"all jobs changed": func() { h.inspect(nil) },
		"no job changed":   func() { h.inspect(fine) },
		"node loss": func() {
			whatif.CheckNodeLoss(b.Context(), h.Snapshot(), maxSimulations, scheduler.Options{})
		},
		"outages": func() {
			s := h.Snapshot()
			withSites(s, whatif.Outages(s, s.Jobs(), maxListedMachines, scheduler.Options{}))
		},
		"forecast": func() {
			forecastLosses(owner, h.Snapshot(), &api.ClusterStatus{NodeLossCheck: &api.NodeLossCheck{}}, nil, nil,
				&Config{Failover: func(*fsm.Snapshot, string, *api.Job, time.Time) *api.FailoverForecast {
					return nil
				}},
				time.Now())
		},
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				part()
			}
		})
	}
}

func TestAlmostFullNamespaceIsAProblem(t *testing.T) {
	h := newHealthyState(t, 0, 0)
	h.do(&fsm.SetQuota{Namespace: "blog", Change: api.Quota{Stored: new(int64(1))}})
	want := func(severity api.Severity) {
		t.Helper()
		var got api.Severity
		for _, p := range namespaceProblems(h.Snapshot(), time.Now()) {
			if p.Namespace() == "blog" {
				got = p.Severity
			}
		}
		if got != severity {
			t.Errorf("got severity %q, want %q", got, severity)
		}
	}
	for i := range 10 {
		want("")
		h.do(&fsm.SetSecret{Name: fmt.Sprint("blog:key", i), Sealed: make([]byte, 63<<10)})
	}
	want(api.SeverityWarning)
	h.do(&fsm.SetQuota{Namespace: "blog", Change: api.Quota{Stored: new(int64(0))}})
	want(api.SeverityError)
}

func TestInstancesCountAsStoredData(t *testing.T) {
	stored := func(nodes int) int64 {
		return newHealthyState(t, nodes, 1).Snapshot().Namespace(api.DefaultNamespace).StoredBytes
	}
	if n := stored(1) - stored(0); n != 100*128 {
		t.Errorf("100 instances count as %d bytes", n)
	}
}
