package rollout_test

import (
	"slices"
	"testing"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/internal/model"
	"cube/scheduler/rollout"
)

func TestDependencyTimeout(t *testing.T) {
	start := time.Unix(1_700_000_000, 0)
	db, web := api.DefaultTask("db"), api.DefaultTask("web")
	web.DependsOn = []api.Dependency{{Task: "db", Condition: api.DependHealthy, Timeout: 2 * time.Minute}}
	job := &api.Job{Name: "shop", Type: api.JobService, Tasks: []*api.Task{db, web}, Version: 3, SubmittedAt: start}
	d := &model.Deployment{Job: "shop", Version: 3, Status: api.DeploymentRunning, Since: start, ProgressAt: start,
		ModifiedAt: start}
	row := model.AllocationRow{Job: "shop", Task: "db", Version: 3, Phase: api.PhaseRunning,
		CreatedAt: start.UnixNano()}
	judge := func(after time.Duration, rows ...model.AllocationRow) rollout.Outcome {
		return rollout.Assess(d, job, slices.Values(rows), start.Add(after), rollout.Waits{})
	}
	if v := judge(time.Minute, row); v.Step != "" || !v.Next.Equal(start.Add(2*time.Minute)) ||
		!v.Deadline.Equal(v.Next) {
		t.Errorf("before the timeout: %+v", v)
	}
	if v := judge(2*time.Minute, row); v.Step != model.StepFail ||
		wording.Reason(v.Reason) != "web: timed out after 2m waiting for db to be healthy (0 of 1)" {
		t.Errorf("at the timeout: %+v", v)
	}
	placed, healthy := row, row
	placed.Task, healthy.Health = "web", api.HealthHealthy
	if v := judge(2*time.Minute, row, placed); v.Step == model.StepFail {
		t.Errorf("web has started: %+v", v)
	}
	if v := judge(2*time.Minute, healthy); v.Step == model.StepFail {
		t.Errorf("db is healthy: %+v", v)
	}
	d.Since = start.Add(time.Minute)
	if v := judge(2*time.Minute, row); v.Step == model.StepFail || !v.Next.Equal(start.Add(3*time.Minute)) {
		t.Errorf("resumed: %+v", v)
	}
	d.Status = api.DeploymentPaused
	if v := judge(time.Hour, row); v.Step == model.StepFail {
		t.Errorf("paused: %+v", v)
	}
	d.Status, web.DependsOn[0].Condition = api.DeploymentRunning, api.DependRunning
	if v := judge(4*time.Minute, row); v.Step == model.StepFail {
		t.Errorf("db is running: %+v", v)
	}
}

func TestCrashesEndAnUpdateThatCanBeReverted(t *testing.T) {
	start := time.Unix(1_700_000_000, 0)
	db, web := api.DefaultTask("db"), api.DefaultTask("web")
	db.Ports, web.Update.AutoRevert = []api.Port{{Label: "sql"}}, true
	job := &api.Job{Name: "shop", Type: api.JobService, Tasks: []*api.Task{db, web}, Version: 3}
	d := &model.Deployment{Job: "shop", Version: 3, Before: 2, Status: api.DeploymentRunning, CreatedAt: start,
		Since: start, ProgressAt: start}
	database := model.AllocationRow{Job: "shop", Task: "db", Version: 3, Phase: api.PhaseRunning,
		Health: api.HealthHealthy, CreatedAt: start.Add(-time.Hour).UnixNano()}
	app := model.AllocationRow{Job: "shop", Task: "web", Version: 3, Phase: api.PhasePreparing,
		Failure: model.FailureExit, Restarts: 4, CreatedAt: start.UnixNano()}
	expect := func(when string, fails bool) {
		t.Helper()
		rows := slices.Values([]model.AllocationRow{database, app})
		v := rollout.Assess(d, job, rows, start.Add(time.Minute), rollout.Waits{})
		if fails != (v.Step == model.StepFail) {
			t.Errorf("%s: %+v", when, v)
		}
	}
	expect("after four crashes", false)
	app.Restarts++
	expect("after five", true)
	web.Update.AutoRevert = false
	expect("without auto_revert", false)
	web.Update.AutoRevert, database.CreatedAt = true, start.UnixNano()
	expect("if the database was replaced too", false)
}
