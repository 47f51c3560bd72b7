package jobspec

import "cube/api"

// readUpdate reads the update block. Default deadlines are extended as needed to accommodate min_healthy_time.
func readUpdate(r *body, u *api.Update) {
	r.integer("max_parallel", &u.MaxParallel, 1, api.MaxTaskInstances)
	u.OneAtATime = u.MaxParallel == 1 && r.attr("max_parallel") != nil
	r.text("order", &u.Order)
	r.duration("min_healthy_time", &u.MinHealthyTime)
	r.duration("healthy_deadline", &u.HealthyDeadline)
	r.duration("progress_deadline", &u.ProgressDeadline)
	r.integer("canary", &u.Canary, 0, api.MaxTaskInstances)
	r.boolean("auto_promote", &u.AutoPromote)
	if r.attr("auto_revert") != nil {
		r.boolean("auto_revert", &u.AutoRevert)
		u.NoRevert = !u.AutoRevert
	}
	r.boolean("ignore_errors", &u.IgnoreErrors)
	if r.attr("healthy_deadline") == nil {
		u.HealthyDeadline = max(u.HealthyDeadline, 2*u.MinHealthyTime)
	}
	if r.attr("progress_deadline") == nil {
		u.ProgressDeadline = max(u.ProgressDeadline, 2*u.HealthyDeadline)
	}
}

func readMigrate(b *body, t *api.Task) {
	const asUpdate = "use the value from the update block"
	b.singleBlock("migrate", func(r *body) {
		r.integer("max_parallel", &t.Migrate.MaxParallel, 1, api.MaxTaskInstances)
		r.text("order", &t.Migrate.Order)
		r.positiveDuration("min_healthy_time", &t.Migrate.MinHealthyTime, asUpdate)
		r.positiveDuration("healthy_deadline", &t.Migrate.HealthyDeadline, asUpdate)
	})
}
