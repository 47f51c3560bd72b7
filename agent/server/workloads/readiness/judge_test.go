package readiness

import (
	"slices"
	"testing"
	"time"

	"cube/api"
)

// statusOf returns the status of version 2 of a job that has a slot for each of the allocations.
func statusOf(allocations ...*api.Allocation) *api.JobStatus {
	s := &api.JobStatus{Job: &api.Job{Name: "shop", Type: api.JobService, Version: 2}, Allocations: allocations}
	for _, a := range api.OnePerSlot(allocations, 2) {
		if s.Job.Task(a.Task) == nil {
			s.Job.Tasks = append(s.Job.Tasks, api.DefaultTask(a.Task))
		}
		s.Job.Task(a.Task).Count = a.Slot + 1
		s.Summary.Desired++
	}
	return s
}

func healthy(task string, version uint64) *api.Allocation {
	return &api.Allocation{Task: task, JobVersion: version, Phase: api.PhaseRunning, Health: api.HealthHealthy}
}

// expect judges the status at second 1000.
func expect(t *testing.T, when string, s *api.JobStatus, want api.ReadinessState) api.Readiness {
	t.Helper()
	got := Judge(s, Facts{Now: time.Unix(1000, 0)})
	if got.State != want {
		t.Errorf("%s: got %+v, want %s", when, got, want)
	}
	return got
}

func TestADependentTaskSharesTheFateOfItsDependency(t *testing.T) {
	db := healthy("db", 2)
	s := statusOf(db, healthy("web", 2))
	s.Allocations = s.Allocations[:1]
	s.Evaluation = &api.Evaluation{JobVersion: 2, Status: api.EvalBlocked,
		Explanations: []api.Explanation{{Task: "web", Wanted: 1, Waiting: 1}}}
	expect(t, "db is healthy, and web not placed yet", s, api.ReadinessWaiting)
	db.Health = api.HealthUnhealthy
	expect(t, "db stays unhealthy", s, api.ReadinessFailed)
}

func TestTheOldInstanceMustStop(t *testing.T) {
	old := healthy("web", 1)
	old.Desired, old.ReplacedBy = api.DesiredStop, "new"
	s := statusOf(healthy("web", 2), old)
	if got := expect(t, "it is stopping", s, api.ReadinessWaiting); got.Ready != 1 || got.Retiring != 1 {
		t.Errorf("a client can't tell a slow stop from a failed update: %+v", got)
	}
	old.Phase = api.PhaseComplete
	expect(t, "it has stopped", s, api.ReadinessReady)
}

func TestTheOldInstanceDoesNotHideAFailedReplacement(t *testing.T) {
	old, failed := healthy("web", 1), &api.Allocation{Task: "web", JobVersion: 2, Phase: api.PhaseFailed}
	s := statusOf(old, failed)
	failed.ModifiedAt = time.Unix(998, 0)
	if got := expect(t, "it has just failed", s, api.ReadinessWaiting); got.RecheckIn != 3*time.Second {
		t.Errorf("the client is to ask again in %s", got.RecheckIn)
	}
	failed.ModifiedAt = time.Unix(995, 0)
	expect(t, "nothing has followed", s, api.ReadinessFailed)
	s.Job.Version, old.JobVersion = 3, 3
	expect(t, "the old instance was updated in place", s, api.ReadinessReady)
}

func TestOldInstancesThatCrashAreNamed(t *testing.T) {
	crashing := &api.Allocation{Task: "web", Slot: 1, JobVersion: 1, Phase: api.PhasePending, Restarts: 7}
	got := expect(t, "before the update", statusOf(healthy("web", 1), crashing), api.ReadinessWaiting).Reasons
	want := []string{"Still running an older version: 1 instance", "Failing on an older version: 1 instance"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestCrashesAreExcusedWhileTheDatabaseStarts(t *testing.T) {
	db := healthy("db", 2)
	db.Health = api.HealthUnhealthy
	web := &api.Allocation{Task: "web", JobVersion: 2, Phase: api.PhasePending, Restarts: MaxCrashes + 1,
		StartedAt: time.Unix(1, 0), ModifiedAt: time.Unix(2, 0)}
	s := statusOf(db, web)
	s.Deployment = &api.DeploymentView{Version: 2, Status: api.DeploymentRunning}
	expect(t, "db is starting", s, api.ReadinessWaiting)
	db.Health, db.ModifiedAt = api.HealthHealthy, time.Unix(3, 0)
	expect(t, "web has not tried again", s, api.ReadinessWaiting)
	web.ModifiedAt = time.Unix(4, 0)
	expect(t, "web has crashed again", s, api.ReadinessFailed)
}
