package rollout_test

import (
	"slices"
	"testing"
	"time"

	"cube/api"
	"cube/internal/model"
	"cube/scheduler/rollout"
)

// TestCanaryMovesWhileItWaits moves a canary that has been awaiting promotion for longer than progress_deadline. The
// replacement gets its own healthy_deadline, and the deployment must not fail in the meantime.
func TestCanaryMovesWhileItWaits(t *testing.T) {
	start := time.Unix(1_700_000_000, 0)
	task := api.DefaultTask("web")
	task.Count = 2
	job := &api.Job{Name: "web", Type: api.JobService, Version: 2, Tasks: []*api.Task{task}}
	row := func(id api.ID, version uint64, placed time.Duration, desired api.Desired,
		health api.HealthStatus) model.AllocationRow {
		return model.AllocationRow{ID: id, Job: "web", Task: "web", Version: version, Desired: desired,
			Phase: api.PhaseRunning, Health: health, CreatedAt: start.Add(placed).UnixNano()}
	}
	old := row(1, 1, 0, api.DesiredRun, api.HealthHealthy)
	for _, c := range []struct {
		name   string
		was    int // number of healthy canaries before the move
		canary []model.AllocationRow
		after  time.Duration
		want   string
	}{
		{"it stops", 1, []model.AllocationRow{row(2, 2, 0, api.DesiredStop, api.HealthHealthy)}, time.Hour, ""},
		{"it has stopped", 1, nil, time.Hour, ""},
		{"the next one starts", 1, []model.AllocationRow{row(3, 2, time.Hour, api.DesiredRun, api.HealthUnknown)},
			time.Hour, ""},
		{"the next one is never healthy", 1, []model.AllocationRow{row(3, 2, time.Hour, api.DesiredRun,
			api.HealthUnknown)}, time.Hour + task.Update.HealthyDeadline, model.StepFail},
		{"none comes for a day", 1, nil, api.MaxDeploymentWait, model.StepFail},
		{"there never was a healthy one", 0, nil, time.Hour, model.StepFail},
	} {
		d := &model.Deployment{Job: "web", Version: 2, Status: api.DeploymentRunning, Since: start, ProgressAt: start,
			Healthy: c.was,
			Tasks:   []api.DeploymentTask{{Task: "web", Canaries: 1, Desired: 2, Healthy: c.was}}}
		if v := rollout.Assess(d, job, slices.Values(append([]model.AllocationRow{old}, c.canary...)),
			start.Add(c.after), rollout.Waits{}); v.Step != c.want {
			t.Errorf("%s: %+v, want %q", c.name, v, c.want)
		}
	}
}
