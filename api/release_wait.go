package api

import (
	"cmp"
	"maps"
	"slices"
)

// ReleaseHold keeps a task from running a version until another task's release step has succeeded. Both tasks come from
// one file and have the same code, so neither may meet the old schema. Its name is part of the API.
type ReleaseHold struct {
	Task     string // the task that waits
	StepJob  string // the job that has the step; it may be the task's own
	StepTask string
	Code     string // the image or artifact that they share; see Task.Code
}

// Code identifies the task's image and each of its artifacts, whatever their names are. It leaves out sidecars and
// hooks, which a release step doesn't get.
func (t *Task) Code() (code []string) {
	if t.Image != "" {
		code = append(code, imageCode(t.Image))
	}
	for _, a := range t.Artifacts {
		code = append(code, a.CacheKey(""))
	}
	return code
}

// allCode is like Code, but includes sidecars and hooks. The task may be nil.
func (t *Task) allCode() []string {
	if t == nil {
		return nil
	}
	code := t.Code()
	for _, p := range t.Parts {
		if p.Image != "" {
			code = append(code, imageCode(p.Image))
		}
	}
	return code
}

func imageCode(image string) string {
	tag, digest := SplitPin(image)
	return cmp.Or(digest, tag, image)
}

// Step names the task that has the step, for someone who looks at the given job.
func (h ReleaseHold) Step(job string) string {
	if h.StepJob == job || ShortName(h.StepJob) == h.StepTask {
		return h.StepTask
	}
	return ShortName(h.StepJob) + "/" + h.StepTask
}

// AwaitedRelease names the task whose release step must succeed before the given task may run this version, or
// returns "".
func (j *Job) AwaitedRelease(task string) string {
	if j.AwaitsRelease(task) {
		return task
	}
	for _, h := range j.Holds {
		if h.Task == task {
			return h.Step(j.Name)
		}
	}
	return ""
}

// AwaitsAnyRelease reports whether any task waits for a release step.
func (j *Job) AwaitsAnyRelease() bool { return len(j.Unreleased)+len(j.Holds) > 0 }

// WaitsForRelease reports whether the task or one of its dependencies waits for a release step.
func (j *Job) WaitsForRelease(task string) bool {
	return j.AwaitsAnyRelease() && slices.ContainsFunc(j.WithDependencies(task), func(name string) bool {
		return j.AwaitedRelease(name) != ""
	})
}

// CountsToKeep returns the value of KeptCounts for a new version, whose Unreleased and Holds must be set. current is
// the version that it replaces, or nil.
func (j *Job) CountsToKeep(current *Job) (counts map[string]int) {
	if current == nil || current.Stopped || j.Type != JobService {
		return nil
	}
	for _, t := range j.Tasks {
		old := current.Task(t.Name)
		if old == nil || current.CountOf(old) == t.Count || !j.WaitsForRelease(t.Name) {
			continue
		}
		if counts == nil {
			counts = map[string]int{}
		}
		counts[t.Name] = current.CountOf(old)
	}
	return counts
}

// dropKeptCounts lets the Count of the matching tasks apply. j must be a copy. It may share its map with the original.
func (j *Job) dropKeptCounts(matches func(task string) bool) {
	j.KeptCounts = maps.Clone(j.KeptCounts)
	maps.DeleteFunc(j.KeptCounts, func(task string, _ int) bool { return matches(task) })
	if len(j.KeptCounts) == 0 {
		j.KeptCounts = nil
	}
}

func (j *Job) isReleased(task string) bool { return !j.WaitsForRelease(task) }

// MaxReleaseSteps limits the release blocks in a submission, because every other task may wait for each.
const MaxReleaseSteps = 100

// CheckReleaseSteps enforces MaxReleaseSteps.
func CheckReleaseSteps(jobs []*Job) error {
	n := 0
	for _, j := range jobs {
		for _, t := range j.Tasks {
			if t.Release != nil {
				n++
			}
		}
	}
	if n > MaxReleaseSteps {
		return Errorf(CodeInvalid, "the file has %d release blocks, but the limit is %d: split it", n, MaxReleaseSteps)
	}
	return nil
}

// WithReleaseWaits returns copies of the jobs of one submission, with their Unreleased and Holds. The function
// versions returns a job's stored versions, newest first.
//
// A task doesn't wait for code that it may already run. Nor does it wait if one of its job's steps depends on it.
func WithReleaseWaits(jobs []*Job, versions func(job string) []*Job) []*Job {
	var steps []ReleaseHold
	needed := map[*Job][]string{}
	out := make([]*Job, len(jobs))
	for i, j := range jobs {
		out[i] = new(*j)
		out[i].Unreleased = j.PendingReleases(versions(j.Name))
		for _, name := range out[i].Unreleased {
			dependencies := j.WithDependencies(name)[1:] // The first element is the task itself.
			needed[j] = append(needed[j], dependencies...)
			for _, code := range j.Task(name).Code() {
				steps = append(steps, ReleaseHold{StepJob: j.Name, StepTask: name, Code: code})
			}
		}
	}
	for i, j := range jobs {
		out[i].Holds = nil
		all := withEarlierSteps(steps, j, jobs, versions)
		for _, t := range j.Tasks {
			if len(all) > 0 && !slices.Contains(needed[j], t.Name) {
				out[i].Holds = append(out[i].Holds, j.waitsOf(t, all, versions(j.Name))...)
			}
		}
	}
	return out
}

// withEarlierSteps adds the steps that j's stored versions still wait for, unless they have been removed. Otherwise,
// a later file could give the step's task other code, and so let j start code for which the step has failed.
func withEarlierSteps(steps []ReleaseHold, j *Job, submitted []*Job, versions func(string) []*Job) []ReleaseHold {
	exists := func(h ReleaseHold) bool {
		owner := versions(h.StepJob)
		if i := slices.IndexFunc(submitted, func(o *Job) bool { return o.Name == h.StepJob }); i >= 0 {
			owner = submitted[i:]
		}
		if len(owner) == 0 {
			return false
		}
		task := owner[0].Task(h.StepTask)
		return task != nil && task.Release != nil
	}
	steps = slices.Clip(steps)
	for _, v := range versions(j.Name) {
		for _, h := range v.Holds {
			if h.StepJob == j.Name {
				continue
			}
			h.Task = ""
			if !slices.Contains(steps, h) && exists(h) {
				steps = append(steps, h)
			}
		}
	}
	return steps
}

// waitsOf returns those of the steps whose code is new to t, compared with its latest version that was allowed to run.
func (j *Job) waitsOf(t *Task, steps []ReleaseHold, earlier []*Job) (waits []ReleaseHold) {
	var had []string
	if i := slices.IndexFunc(earlier, func(v *Job) bool { return v.AwaitedRelease(t.Name) == "" }); i >= 0 {
		had = earlier[i].Task(t.Name).allCode()
	}
	has := t.allCode()
	for _, h := range steps {
		own := h.StepJob == j.Name && h.StepTask == t.Name
		isNew := slices.Contains(has, h.Code) && !slices.Contains(had, h.Code)
		if own || !isNew {
			continue
		}
		if NamespaceOf(h.StepJob) == j.Namespace() {
			h.Task = t.Name
			waits = append(waits, h)
		}
	}
	return waits
}

// PendingIn reports whether a version of the step's job has yet to run the step for this code. owner may be nil.
func (h ReleaseHold) PendingIn(owner *Job) bool {
	return owner != nil && owner.AwaitsRelease(h.StepTask) && slices.Contains(owner.Task(h.StepTask).Code(), h.Code)
}

// AfterRelease returns j as it is after the release step of t has succeeded. owner is the current version of t's job.
// The result is j itself if nothing waits for that step.
func (j *Job) AfterRelease(owner *Job, t *Task) *Job {
	ends := func(h ReleaseHold) bool {
		if h.StepJob != owner.Name || h.StepTask != t.Name {
			return false
		}
		// The wait may still be pending, because a newer version may have changed the step.
		return slices.Contains(t.Code(), h.Code) && !h.PendingIn(owner)
	}
	if !slices.ContainsFunc(j.Holds, ends) {
		return j
	}
	next := *j
	remaining := slices.DeleteFunc(slices.Clone(j.Holds), ends)
	next.Holds = append([]ReleaseHold(nil), remaining...) // nil if none remain
	next.dropKeptCounts(next.isReleased)
	return &next
}
