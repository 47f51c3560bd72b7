package command

import (
	"slices"
	"testing"
	"time"

	"cube/api"
)

// observedRun returns a condition for version 2 of a job, an hour after it last saw progress.
func observedRun(status *api.JobStatus) (*runCondition, time.Time) {
	start := time.Unix(1000, 0)
	status.Job.Version = 2
	c := newRunCondition(api.RegisteredJob{Name: "web", Version: 2}, start)
	c.observe(status, nil, start)
	return c, start.Add(time.Hour)
}

func healthyInstance(task string, version uint64) *api.Allocation {
	return &api.Allocation{Task: task, JobVersion: version, Phase: api.PhaseRunning, Health: api.HealthHealthy}
}

// TestRunWaitsForDependentTask covers the moment when db is healthy, but the scheduler has not placed web yet.
func TestRunWaitsForDependentTask(t *testing.T) {
	job, db := webJob(1), healthyInstance("db", 2)
	job.Tasks = append(job.Tasks, api.DefaultTask("db"))
	c, now := observedRun(&api.JobStatus{Job: job, Summary: api.JobSummary{Desired: 2},
		Allocations: []*api.Allocation{db},
		Evaluation: &api.Evaluation{JobVersion: 2, Status: api.EvalBlocked,
			Explanations: []api.Explanation{{Task: "web", Wanted: 1, Waiting: 1}}}})
	if got := c.check(now); got.state != waiting {
		t.Errorf("gave up although db is healthy: %+v", got)
	}
	db.Health = api.HealthUnhealthy
	if got := c.check(now); got.state != unmet {
		t.Errorf("still waiting although db stays unhealthy: %+v", got)
	}
}

func TestRunWaitsForOldInstanceToStop(t *testing.T) {
	old := healthyInstance("web", 1)
	old.Desired = api.DesiredStop
	old.ReplacedBy = "new"
	c, now := observedRun(&api.JobStatus{Job: webJob(1), Summary: api.JobSummary{Desired: 1},
		Allocations: []*api.Allocation{healthyInstance("web", 2), old}})
	if got := c.check(now); got.state != waiting {
		t.Errorf("did not wait for the old instance: %+v", got)
	}
	if got := c.timedOut(); got.state != met {
		t.Errorf("a slow stop counts as a failed update: %+v", got)
	}
	old.Phase = api.PhaseComplete
	if got := c.check(now); got.state != met {
		t.Errorf("after the old instance stopped: %+v", got)
	}
}

func TestRunWithAbandonedReplacement(t *testing.T) {
	survivor := healthyInstance("web", 1)
	failed := &api.Allocation{Task: "web", JobVersion: 2, Phase: api.PhaseFailed}
	c, now := observedRun(&api.JobStatus{Job: webJob(1), Summary: api.JobSummary{Desired: 1},
		Allocations: []*api.Allocation{survivor, failed}})
	if got := c.check(now); got.state != unmet {
		t.Errorf("the old instance hides the failed replacement: %+v", got)
	}
	c.version, c.status.Job.Version, survivor.JobVersion = 3, 3, 3
	if got := c.check(now); got.state != met {
		t.Errorf("after the old instance was updated in place: %+v", got)
	}
}

func TestRunNamesOldInstancesThatCrash(t *testing.T) {
	crashing := &api.Allocation{Task: "web", Slot: 1, JobVersion: 1, Phase: api.PhasePending, Restarts: 7}
	c, _ := observedRun(&api.JobStatus{Job: webJob(2),
		Allocations: []*api.Allocation{healthyInstance("web", 1), crashing}})
	want := []string{"Still running an older version: 1 instance", "Failing on an older version: 1 instance"}
	if got := c.reasons(""); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// A task that crashed while its database was starting gets one more try once the database is up.
func TestRunExcusesCrashesDuringSlowStart(t *testing.T) {
	job, db := webJob(1), healthyInstance("db", 2)
	job.Tasks = append(job.Tasks, api.DefaultTask("db"))
	db.Health = api.HealthUnhealthy
	web := &api.Allocation{ID: "w", Task: "web", JobVersion: 2, Restarts: maxCrashes + 1, StartedAt: time.Unix(1, 0)}
	c, now := observedRun(&api.JobStatus{Job: job, Summary: api.JobSummary{Desired: 2},
		Allocations: []*api.Allocation{db, web},
		Deployment:  &api.DeploymentView{Version: 2, Status: api.DeploymentRunning}})
	wants := func(when string, state conditionState) {
		t.Helper()
		c.observe(c.status, nil, now)
		now = now.Add(time.Minute)
		if got := c.check(now); got.state != state {
			t.Errorf("%s: %+v", when, got)
		}
	}
	wants("while db is starting", waiting)
	db.Health = api.HealthHealthy
	wants("before web has tried again", waiting)
	web.Restarts++
	wants("after web has crashed again", unmet)
}
