package api_test

import (
	"testing"
	"time"

	"cube/api"
)

func TestRollOut(t *testing.T) {
	for _, c := range []struct {
		want     string
		kind     api.JobType
		replaced int
		change   func(*api.Update)
	}{
		{"Instances are replaced 1 at a time (stop-first). Each new instance must run for at least 5s. If an " +
			"instance is not healthy within 5m, the update stops", api.JobService, 4, nil},
		{"Instances are replaced 2 at a time (start-first). Each new instance must run for at least 10s. If an " +
			"instance is not healthy within 1m30s, the job is rolled back", api.JobService, 4, func(u *api.Update) {
			u.MaxParallel = 2
			u.Order = api.OrderStartFirst
			u.MinHealthyTime = 10 * time.Second
			u.HealthyDeadline = 90 * time.Second
			u.AutoRevert = true
		}},
		{"Instances are replaced all at once (stop-first). If an instance is not healthy within 1h, the update stops",
			api.JobService, 1, func(u *api.Update) {
				u.MinHealthyTime, u.HealthyDeadline = 0, time.Hour
			}},
		{"The update starts with 2 canaries. After manual promotion, " +
			"instances are replaced 1 at a time (stop-first). Each " +
			"new instance must run for at least 5s. If an instance is not healthy within 5m, the update stops",
			api.JobService, 4, func(u *api.Update) { u.Canary = 2 }},
		{"The update starts with 4 canaries. After automatic promotion, " +
			"instances are replaced 1 at a time (stop-first). Each new " +
			"instance must run for at least 5s. If an instance is not healthy within 5m, the job is rolled back",
			api.JobService, 4, func(u *api.Update) { u.Canary, u.AutoPromote, u.AutoRevert = 9, true, true }},
		{"Instances are replaced 3 at a time (stop-first). Each new instance must run for at least 5s",
			api.JobSystem, 4, func(u *api.Update) { u.MaxParallel = 3 }},
	} {
		task := api.DefaultTask("web")
		task.Count = 4
		task.Update.Order = api.OrderStopFirst
		if c.change != nil {
			c.change(&task.Update)
		}
		if got := task.RollOut(c.kind, c.replaced, task.Update.Order); got != c.want {
			t.Errorf("got %q\nwant %q", got, c.want)
		}
	}
}
