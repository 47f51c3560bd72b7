package rest

import (
	"cmp"
	"slices"

	"cube/api"
)

// withDefaults returns the submission to send, and leaves the caller's job alone. The servers fill in the keys that a
// file or JSON leaves out, but a Go struct can't leave out a field.
func (c *Client) withDefaults(s api.Submission) api.Submission {
	if s.Job == nil || s.Job.Version == 0 { // A job that was read from the servers has its full name.
		fill(&s.Namespace, c.namespace)
	}
	if s.Job == nil {
		return s
	}
	s.Job = new(*s.Job)
	s.Job.Tasks = slices.Clone(s.Job.Tasks)
	for i, t := range s.Job.Tasks {
		if t != nil && !hasDefaults(t) {
			s.Job.Tasks[i] = taskWithDefaults(*t, s.Job)
		}
	}
	return s
}

// hasDefaults reports whether a task comes from the servers, a file or api.DefaultTask. The zero values of such a task
// are intended. It has all four policies, but three are enough, because the caller may have overwritten one.
func hasDefaults(t *api.Task) bool {
	policies := []string{t.Restart.Mode, t.Update.Order, t.Migrate.Order, t.Disconnect.Reconcile}
	set := slices.DeleteFunc(policies, func(p string) bool { return p == "" })
	return len(set) >= 3
}

func taskWithDefaults(t api.Task, j *api.Job) *api.Task {
	d := api.DefaultTask(t.Name)
	if t.Scale != nil {
		d.Count = t.Scale.Min
	}
	fill(&t.Count, d.Count)
	fill(&t.Driver, d.Driver)
	fill(&t.KillTimeout, d.KillTimeout)
	fill(&t.Disconnect, d.Disconnect)
	fill(&t.Migrate.MaxParallel, d.Migrate.MaxParallel)
	fill(&t.Migrate.Order, d.Migrate.Order)
	fillResources(&t.Resources)
	fill(&t.Restart, j.DefaultRestart())
	fillRestart(&t.Restart, j.Type)
	fillUpdate(&t.Update, d.Update)
	t.Checks = slices.Clone(t.Checks)
	for i, c := range t.Checks {
		fillCheck(&t.Checks[i], c.Type.Defaults(c.Name))
	}
	t.Parts = slices.Clone(t.Parts)
	for i, p := range t.Parts {
		fillResources(&t.Parts[i].Resources)
		fill(&t.Parts[i].Timeout, api.DefaultPart(p.Kind, p.Name).Timeout)
	}
	return &t
}

func fillResources(r *api.Resources) {
	fill(&r.CPU, api.DefaultCPU)
	if r.Memory == 0 {
		r.Memory = api.DefaultMemory
		fill(&r.MemoryMax, api.DefaultMemoryMax)
	}
}

func fillRestart(r *api.Restart, jobType api.JobType) {
	d := api.DefaultRestart()
	// A task that sets its attempts gets the long maximum delay of a service, even in a batch job.
	if r.Attempts != 0 {
		fill(&r.MaxDelay, max(d.MaxDelay, r.Delay))
	}
	if jobType.Completes() && r.Attempts >= 0 && r.Mode != api.RestartDelay {
		d = api.DefaultBatchRestart()
	}
	if r.Mode == "" { // With a mode, 0 means no restarts.
		fill(&r.Attempts, d.Attempts)
	}
	fill(&r.Mode, d.Mode)
	fill(&r.Interval, d.Interval)
	fill(&r.Delay, d.Delay)
	fill(&r.MaxDelay, max(d.MaxDelay, r.Delay))
}

func fillUpdate(u *api.Update, d api.Update) {
	u.OneAtATime = u.OneAtATime || u.MaxParallel == 1
	fill(&u.MaxParallel, d.MaxParallel)
	fill(&u.Order, d.Order)
	fill(&u.MinHealthyTime, d.MinHealthyTime)
	fill(&u.HealthyDeadline, max(d.HealthyDeadline, 2*u.MinHealthyTime))
	fill(&u.ProgressDeadline, max(d.ProgressDeadline, 2*u.HealthyDeadline))
}

func fillCheck(c *api.Check, d api.Check) {
	fill(&c.Interval, d.Interval)
	fill(&c.StartPeriod, d.StartPeriod)
	fill(&c.SuccessBeforePassing, d.SuccessBeforePassing)
	fill(&c.FailuresBeforeCritical, d.FailuresBeforeCritical)
}

func fill[T comparable](field *T, value T) { *field = cmp.Or(*field, value) }
