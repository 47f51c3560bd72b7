package api

import "slices"

// ReleaseHold keeps a task from running a version until another task's release step has succeeded. Both tasks come from
// one file and have the same code, so neither may meet the old schema.
type ReleaseHold struct {
	Task     string // the task that waits
	StepJob  string // the job that has the step; it may be the task's own
	StepTask string
}

// Step names the task that has the step, for someone who looks at the given job.
func (h ReleaseHold) Step(job string) string {
	if h.StepJob == job || ShortName(h.StepJob) == h.StepTask {
		return h.StepTask
	}
	return ShortName(h.StepJob) + "/" + h.StepTask
}

// HeldBy names the task whose release step must succeed before the given task may run this version, or returns "".
func (j *Job) HeldBy(task string) string {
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

// Held reports whether any task waits for a release step.
func (j *Job) Held() bool { return len(j.Unreleased)+len(j.Holds) > 0 }

// MaxReleaseSteps limits the release blocks in a submission, because each can hold every other task.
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

// WithReleaseHolds returns copies of the jobs of one submission, with their Holds. The function versions returns a
// job's stored versions, newest first.
//
// A task doesn't wait for code that it may already run. Nor does it wait if one of its job's steps depends on it.
func WithReleaseHolds(jobs []*Job, versions func(job string) []*Job) []*Job {
	type step struct {
		job  *Job
		task *Task
	}
	var steps []step
	needed := map[*Job][]string{}
	for _, j := range jobs {
		for _, name := range j.PendingReleases(versions(j.Name)) {
			t := j.Task(name)
			needed[j] = append(needed[j], j.WithDependencies(name)[1:]...)
			if t.Image != "" || len(t.Artifacts) > 0 { // Otherwise, nothing shows who shares the code.
				steps = append(steps, step{j, t})
			}
		}
	}
	out := make([]*Job, len(jobs))
	for i, j := range jobs {
		out[i] = new(*j)
		out[i].Holds = nil
		for _, t := range j.Tasks {
			for _, s := range steps {
				if s.task != t && s.job.Namespace() == j.Namespace() && SameCode(s.task, t) &&
					!slices.Contains(needed[j], t.Name) && !mayRunCode(versions(j.Name), t) {
					out[i].Holds = append(out[i].Holds, ReleaseHold{t.Name, s.job.Name, s.task.Name})
				}
			}
		}
	}
	return out
}

// mayRunCode reports whether the latest version of t that was allowed to run has t's code.
func mayRunCode(earlier []*Job, t *Task) bool {
	i := slices.IndexFunc(earlier, func(v *Job) bool { return v.HeldBy(t.Name) == "" })
	return i >= 0 && earlier[i].Task(t.Name) != nil && SameCode(earlier[i].Task(t.Name), t)
}

// WithoutHolds returns j as it is after the release step of a job's task t has succeeded. The result is j itself if
// that step holds nothing.
func (j *Job) WithoutHolds(job string, t *Task) *Job {
	ends := func(h ReleaseHold) bool {
		return h.StepJob == job && h.StepTask == t.Name && SameCode(j.Task(h.Task), t)
	}
	if !slices.ContainsFunc(j.Holds, ends) {
		return j
	}
	next := *j
	next.Holds = append([]ReleaseHold(nil), slices.DeleteFunc(slices.Clone(j.Holds), ends)...)
	return &next
}

// ReleaseWait describes a job's wait for the release step of another job. The zero value means that there is none.
type ReleaseWait struct {
	Job, Step string
	Failed    bool // the step has failed, or will not run
}

// Reason says what the job waits for.
func (w ReleaseWait) Reason() Reason {
	if w.Failed {
		return NewReason(ReasonNotReleased, w.Step)
	}
	return NewReason(ReasonAwaitRelease, w.Step)
}
