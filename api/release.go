package api

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// Release is a task's release step: a command that has to succeed once before instances of a new image start. It runs
// as a one-off job; see OneOff.
type Release struct {
	Command string            `json:",omitempty"`
	Args    []string          `json:",omitempty"`
	Env     map[string]string `json:",omitempty"` // added to the task's environment
	Timeout time.Duration     `json:",omitempty"` // 0 means DefaultReleaseTimeout
	// Resources is nil unless the block sets them. The step then gets the same memory limit as the task.
	Resources *Resources `json:",omitempty"`
	// Volumes lists the volumes that the step must write to, sorted by name. If one of them has a single writer, the
	// task's instance is stopped while the step runs.
	Volumes   []string       `json:",omitempty"`
	Sensitive []string       `json:",omitempty"` // see Task.Sensitive
	Secrets   SecretVersions `json:",omitempty"` // see Task.Secrets

	SensitiveValues SensitiveValues `json:",omitempty"` // see Task.SensitiveValues
}

// DefaultReleaseTimeout is generous, because a migration that is killed halfway is worse than a slow deployment.
const DefaultReleaseTimeout = time.Hour

// ReleaseInputs is the name under which Task.AllInputs yields the release step. No sidecar or hook can have it.
const ReleaseInputs = "(release)"

func (r *Release) inputs() Inputs {
	if r == nil {
		return Inputs{}
	}
	return Inputs{Env: r.Env, Sensitive: r.Sensitive, Secrets: r.Secrets, SensitiveValues: r.SensitiveValues}
}

func (r *Release) canonical() *Release {
	if r == nil {
		return nil
	}
	c := *r
	c.Volumes = slices.Compact(slices.Sorted(slices.Values(r.Volumes)))
	c.Sensitive, c.Secrets = canonicalEnv(r.Env, slices.Clone(r.Sensitive))
	if c.Timeout == DefaultReleaseTimeout {
		c.Timeout = 0
	}
	return &c
}

// releaseTask returns the task that runs t's release step.
func (t *Task) releaseTask() *Task {
	r, c := t.Release, t.oneOffTask()
	c.Command = r.Command
	c.Args = r.Args
	c.SensitiveValues = c.SensitiveValues.withPrefixed(r.SensitiveValues, "")
	c.MaxRunDuration = cmp.Or(r.Timeout, DefaultReleaseTimeout)
	// A migration may well finish while its node can't reach the servers.
	c.Disconnect = Disconnect{LostAfter: c.MaxRunDuration, Reconcile: ReconcileOriginal}
	if r.Resources != nil {
		c.Resources = *r.Resources
	}
	c.Env = map[string]string{}
	maps.Copy(c.Env, t.Env)
	maps.Copy(c.Env, r.Env)
	inherited := slices.DeleteFunc(slices.Clone(t.Sensitive), func(key string) bool {
		_, overridden := r.Env[key]
		return overridden
	})
	c.Sensitive = slices.Sorted(slices.Values(append(inherited, r.Sensitive...)))
	// The names can't be derived from Env again, because sensitive values are encrypted by now.
	c.Secrets = SecretVersions{}
	maps.Copy(c.Secrets, t.Secrets)
	maps.Copy(c.Secrets, r.Secrets)
	return c
}

func (t *Task) validateRelease(kind JobType) error {
	r := t.Release
	switch {
	case r == nil:
		return nil
	case kind != JobService:
		return errorAt("", "release is only allowed in a service job: use a prestart hook in a %s job", kind)
	case r.Command == "" && len(r.Args) == 0:
		return errorAt("", "release requires a command or args")
	case r.Timeout != 0 && !inRange(r.Timeout, time.Second, maxTimeout):
		return outOfRange("timeout", time.Second, maxTimeout, r.Timeout)
	}
	for _, name := range r.Volumes {
		i := slices.IndexFunc(t.Mounts(), func(v VolumeRequest) bool { return v.Name == name })
		switch {
		case i < 0:
			return errorAt("volumes", "volumes: the task does not define volume %.80q", name)
		case t.Mounts()[i].Reads():
			return errorAt("volumes", "volumes: volume %q is read-only", name)
		case t.Mounts()[i].Access == AccessSingleWriter && t.Count > 1:
			return errorAt("volumes", "volumes: each instance has its own volume %q, but the step only runs once: use a prestart hook", name)
		}
	}
	c := t.releaseTask()
	if err := c.validateProgram(); err != nil {
		return err
	}
	if err := c.validateEnvironment(); err != nil {
		return err
	}
	if err := c.validateSecretReferences(); err != nil {
		return err
	}
	return inBlock("resources", c.Resources.validate(t.Driver))
}

// ReleaseStops reports whether an instance of the given task, in any version, has to stop for t's release step.
func (t *Task) ReleaseStops(running *Task) bool {
	return slices.ContainsFunc(t.Mounts(), func(v VolumeRequest) bool {
		secondWriter := v.OneWriter() && running.Name == t.Name && running.Writes(v.Source)
		return slices.Contains(t.Release.Volumes, v.Name) && (secondWriter || running.Excludes(v))
	})
}

// sameRelease reports whether two versions of a task have the same code and release step. The values of secrets and
// sensitive variables don't count.
func sameRelease(a, b *Task) bool {
	step := func(t *Task) Release {
		r := *t.Release
		r.Secrets = nil
		r.SensitiveValues = nil
		r.Env = maps.Clone(r.Env)
		for _, key := range r.Sensitive {
			delete(r.Env, key)
		}
		return r
	}
	if a == nil || b == nil {
		return false
	}
	if a.Release == nil || b.Release == nil {
		return false
	}
	return SameCode(a, b) && sameJSON(step(a), step(b))
}

// AwaitsRelease reports whether the task's release step has yet to succeed. Until it has, no instance of the task may
// run this version of the job.
func (j *Job) AwaitsRelease(task string) bool { return slices.Contains(j.Unreleased, task) }

// PendingReleases returns the value of Unreleased for a new version. The earlier versions must be sorted newest first.
// A task is compared with its latest version that was allowed to run, so that a failed release doesn't count.
func (j *Job) PendingReleases(earlier []*Job) (tasks []string) {
	for _, t := range j.Tasks {
		if t.Release == nil {
			continue
		}
		i := slices.IndexFunc(earlier, func(v *Job) bool { return !v.AwaitsRelease(t.Name) })
		if i < 0 || !sameRelease(earlier[i].Task(t.Name), t) {
			tasks = append(tasks, t.Name)
		}
	}
	return tasks
}

// UndoesRelease reports whether data from a moment lacks the effect of the release step of the code that a task runs.
// The versions must be sorted newest first. then is the version that ran at that moment, or nil if that is not known.
func UndoesRelease(versions []*Job, task string, at time.Time) (then *Job, undoes bool) {
	ran := slices.DeleteFunc(slices.Clone(versions), func(v *Job) bool { return v.AwaitsRelease(task) })
	if len(ran) == 0 || ran[0].Task(task) == nil || ran[0].Task(task).Release == nil {
		return nil, false
	}
	i := slices.IndexFunc(ran, func(v *Job) bool { return !Latest(v.SubmittedAt, v.ReleasedAt).After(at) })
	if i < 0 {
		return nil, true
	}
	stepSince := slices.ContainsFunc(ran[:i], func(v *Job) bool { return v.ReleasedAt.After(at) })
	return ran[i], stepSince && !sameRelease(ran[i].Task(task), ran[0].Task(task))
}

// Released returns j as it is after the release step of t has succeeded. The result is j itself if j doesn't wait for
// that step. The task may be from another version of the job.
func (j *Job) Released(t *Task) *Job {
	if !j.AwaitsRelease(t.Name) || !sameRelease(j.Task(t.Name), t) {
		return j
	}
	next := *j
	next.Unreleased = nil
	for _, name := range j.Unreleased {
		if name != t.Name {
			next.Unreleased = append(next.Unreleased, name)
		}
	}
	next.dropKeptCounts(next.isReleased)
	return &next
}

// ReleaseStatus describes the latest run of a task's release step.
type ReleaseStatus struct {
	Task       string
	Job        string // the one-off job that runs the step
	Version    uint64 // the version that it was started for
	Status     OneOffStatus
	Allocation *Allocation `json:",omitempty"` // nil until the step has been placed
	// Explanations say why no node can run the step at the moment.
	Explanations []Explanation `json:",omitempty"`
}
