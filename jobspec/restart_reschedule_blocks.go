package jobspec

import (
	"time"

	"cube/api"
)

// readRestart reads the restart block. The defaults depend on the job.
func readRestart(b *body, t *api.Task, j *api.Job) {
	t.Restart = j.DefaultRestart()
	b.singleBlock("restart", func(r *body) {
		if j.Type.Completes() { // The block asks for retries, also in a periodic job.
			t.Restart = api.DefaultBatchRestart()
		}
		// With more attempts than the default, the delay must be able to grow as far as for a service.
		if r.attr("attempts") != nil {
			t.Restart.MaxDelay = api.DefaultRestart().MaxDelay
		}
		readRestartKeys(r, &t.Restart)
		if !j.Type.Completes() || r.hasErrors() {
			return
		}
		if t.Restart.Attempts < 0 || t.Restart.Mode == api.RestartDelay {
			// The task asks never to give up, like a service.
			t.Restart = api.DefaultRestart()
			readRestartKeys(r, &t.Restart)
		}
	})
}

// readRestartKeys overrides the policy with the keys that are set. If max_delay is not set, its default is raised as
// needed so that it is never shorter than the initial delay.
func readRestartKeys(r *body, policy *api.Restart) {
	r.integer("attempts", &policy.Attempts, -1, api.MaxTaskInstances)
	r.duration("interval", &policy.Interval)
	r.duration("delay", &policy.Delay)
	r.duration("max_delay", &policy.MaxDelay)
	r.text("mode", &policy.Mode)
	r.text("condition", &policy.Condition)
	if r.attr("max_delay") == nil {
		policy.MaxDelay = max(policy.MaxDelay, policy.Delay)
	}
}

// rescheduleInterval is the default interval over which attempts are counted.
const rescheduleInterval = 24 * time.Hour

// readReschedule reads the reschedule block. The defaults depend on the job type.
func (p *parser) readReschedule(b *body, t *api.Task, kind api.JobType) {
	b.singleBlock("reschedule", func(r *body) {
		policy := api.DefaultReschedule(kind)
		unlimited := policy.Attempts < 0
		r.boolean("unlimited", &unlimited)
		attempts := r.attr("attempts")
		if a := r.attr("unlimited"); a != nil && !r.hasErrors() {
			switch {
			case unlimited && attempts != nil:
				p.addf(a.NameRange, `unlimited = true cannot be combined with "attempts"; remove one of them`)
			case !unlimited && attempts == nil:
				p.addf(a.NameRange,
					`unlimited = false requires "attempts", the number of attempts allowed within "interval"`)
			}
		}
		switch {
		case attempts != nil:
			policy.Interval = rescheduleInterval
			r.integer("attempts", &policy.Attempts, 0, api.MaxTaskInstances)
		case unlimited:
			policy.Attempts = -1
			policy.Interval = 0
		}
		r.duration("interval", &policy.Interval)
		r.duration("delay", &policy.Delay)
		r.duration("max_delay", &policy.MaxDelay)
		r.text("delay_function", &policy.DelayFunction)
		if r.attr("max_delay") == nil {
			policy.MaxDelay = max(policy.MaxDelay, policy.Delay)
		}
		t.Reschedule = policy
	})
}
