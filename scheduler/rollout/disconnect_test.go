package rollout_test

import (
	"slices"
	"testing"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
	"cube/scheduler/rollout"
)

// TestDisconnectedInstance checks how a deployment counts a disconnected instance. If the instance has a replacement,
// the replacement is counted instead. Otherwise, the instance's last known health is used. A disconnected instance
// never causes the deployment to fail.
func TestDisconnectedInstance(t *testing.T) {
	start := time.Unix(1_700_000_000, 0)
	job := &api.Job{Name: "web", Type: api.JobService, Version: 2, Tasks: []*api.Task{api.DefaultTask("web")}}
	d := &model.Deployment{Job: "web", Version: 2, Status: api.DeploymentRunning, Since: start, ProgressAt: start}
	row := func(change func(*model.AllocationRow)) model.AllocationRow {
		r := model.AllocationRow{ID: 1, Job: "web", Task: "web", Version: 2, Phase: api.PhaseRunning,
			Health: api.HealthHealthy, CreatedAt: start.UnixNano()}
		change(&r)
		return r
	}
	away := func(h api.HealthStatus) model.AllocationRow {
		return row(func(r *model.AllocationRow) { r.Disconnected, r.Health = true, h })
	}
	beside := func(h api.HealthStatus) model.AllocationRow {
		return row(func(r *model.AllocationRow) { r.ID, r.Replaces, r.Health = 2, 1, h })
	}
	const late = 9 * time.Minute
	for _, c := range []struct {
		name  string
		rows  []model.AllocationRow
		after time.Duration
		want  string
	}{
		{"it was healthy", []model.AllocationRow{away(api.HealthHealthy)}, time.Second, model.StepSucceed},
		{"it was not healthy", []model.AllocationRow{away(api.HealthUnhealthy)}, late, ""},
		{"it is not healthy in time", []model.AllocationRow{away(api.HealthUnhealthy)}, 10 * time.Minute,
			model.StepFail},
		{"its replacement starts", []model.AllocationRow{away(api.HealthHealthy), beside(api.HealthUnknown)},
			time.Second,
			""},
		{"its replacement is healthy", []model.AllocationRow{away(api.HealthUnhealthy), beside(api.HealthHealthy)}, late,
			model.StepSucceed},
		{"its replacement never is", []model.AllocationRow{away(api.HealthHealthy), beside(api.HealthUnhealthy)}, late,
			model.StepFail},
		{"it is of the previous version", []model.AllocationRow{row(func(r *model.AllocationRow) {
			r.Disconnected, r.Version = true, 1
		})}, time.Second, ""},
	} {
		v := rollout.Assess(d, job, slices.Values(c.rows), start.Add(c.after), rollout.Waits{})
		if (v.Step != c.want && !(c.want == "" && v.Step == model.StepProgress)) ||
			reason.Has(v.Reason, reason.NotHealthyAfter) != (c.name == "its replacement never is") {
			t.Errorf("%s: %+v, want %q", c.name, v, c.want)
		}
	}
}
