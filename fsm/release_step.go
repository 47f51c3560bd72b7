package fsm

import (
	"slices"

	"cube/api"
	"cube/api/reason"
	"cube/fsm/deployment"
	"cube/internal/model"
)

// startRelease launches a task's release step and records it in d, which the caller must store. It returns false if the
// step must not start now. A job never has two release steps that could be running, whatever the leader proposes.
func (s *state) startRelease(d *model.Deployment, task string) bool {
	parent := s.currentJob(d.Job)
	busy := slices.ContainsFunc(s.OneOffs(d.Job),
		func(r model.OneOffRun) bool { return r.Active && !r.Job.IsConsole() })
	if busy || d.Status != api.DeploymentRunning {
		return false
	}
	if !parent.AwaitsRelease(task) || d.Task(task) == nil {
		return false
	}
	t := parent.Task(task)
	child := parent.ReleaseJob(t)
	listed := func(_ *allocation, v api.VolumeRequest) bool { return slices.Contains(t.Release.Volumes, v.Name) }
	if s.lendVolumes(parent, child, listed) != nil {
		return false
	}
	d.Task(task).Release = s.launchOneOff(child, "-release-", "").Name
	s.emit(model.Event{Type: model.EventDeployment, Job: d.Job, Version: d.Version,
		Detail: reason.ReleaseStarted.New(task, child.Name)})
	return true
}

// releaseRepeated notes that a console has run a release step again. Backups from before that may lack its effect.
func (s *state) releaseRepeated(run *api.Job) {
	row := s.jobs.get(run.Parent)
	for i, v := range row.versions {
		if v.job.Version == run.OneOff.Version {
			released := *v.job
			released.ReleasedAt = s.time()
			s.replaceVersion(row, i, &released)
		}
	}
}

// releaseSucceeded lets every version run that was waiting for the given one-off job's release step. That includes
// versions which were submitted while the step was running.
func (s *state) releaseSucceeded(run *api.Job) {
	row, task := s.jobs.get(run.Parent), run.Tasks[0].Name
	source := row.version(run.OneOff.Version)
	if source == nil {
		return
	}
	for i, v := range row.versions {
		if released := v.job.Released(source.job.Task(task)); released != v.job {
			released.ReleasedAt = s.time()
			row = s.replaceVersion(row, i, released)
		}
	}
	s.emit(model.Event{Type: model.EventDeployment, Job: row.name, Version: run.OneOff.Version,
		Detail: reason.ReleaseSucceeded.New(task)})
	s.endWaits(row.current(), source.job.Task(task))
	s.continueAfterRelease(s.jobs.get(row.name))
}

// endWaits frees the tasks that wait for the release step of t. Steps are too rare to be worth an index.
func (s *state) endWaits(owner *api.Job, t *api.Task) {
	var waiting []*job
	s.jobs.rows.Scan(func(row *job) bool {
		if slices.ContainsFunc(row.versions, func(v version) bool { return len(v.job.Holds) > 0 }) {
			waiting = append(waiting, row)
		}
		return true
	})
	for _, row := range waiting {
		before := row.current()
		for i, v := range row.versions {
			if freed := v.job.AfterRelease(owner, t); freed != v.job {
				row = s.replaceVersion(row, i, freed)
			}
		}
		if row.current() != before && row.name != owner.Name {
			s.continueAfterRelease(row)
		}
	}
}

// ReleaseWait returns the release step of another job that j waits for. One that has failed comes first.
func (t *tables) ReleaseWait(j *api.Job) (w model.ReleaseWait) {
	for _, h := range j.Holds {
		if h.StepJob == j.Name || j.Stopped || w.Failed {
			continue
		}
		d := t.deployments.Newest(h.StepJob)
		pending := d != nil && d.Status.Active() && h.PendingIn(t.currentJob(h.StepJob))
		w = model.ReleaseWait{Job: h.StepJob, Step: h.Step(j.Name), Failed: !pending}
	}
	return w
}

// LaunchedVersion returns the version whose tasks a periodic or parameterized job launches. While the current version
// waits for a release step, that is an earlier version. The result is nil if there is no such version, and for other
// jobs.
func (t *tables) LaunchedVersion(name string) *api.Job { return t.jobs.get(name).launchedVersion() }

func (j *job) launchedVersion() *api.Job {
	if j.current() == nil || !j.current().Launches() {
		return nil
	}
	i := slices.IndexFunc(j.versions, func(v version) bool { return !v.job.AwaitsAnyRelease() })
	if i < 0 {
		return nil
	}
	if i > 0 && j.versions[i].job.Stopped {
		return nil
	}
	return j.versions[i].job
}

func errAwaitsRelease(j *api.Job) error {
	h := j.Holds[0]
	return api.Errorf(api.CodeConflict, "job %.80q cannot start until the release step of %s has succeeded. See 'cube task status %s'", j.Name, h.Step(j.Name), h.StepJob)
}

func (s *state) continueAfterRelease(row *job) {
	s.recount(row) // The new counts apply from now on.
	if d := s.deployments.Newest(row.name); d != nil {
		s.continueDeployment(d)
	}
	if !row.current().Stopped {
		s.evaluate(row, api.CauseOneOff, "", nil)
	}
}

// continueDeployment counts a release step's success as progress, or resumes a deployment that the step had failed.
func (s *state) continueDeployment(d *model.Deployment) {
	switch {
	case d.Status == api.DeploymentRunning:
		next := *d
		next.ProgressAt = s.time()
		s.putDeployment(&next)
	case d.Status == api.DeploymentFailed && reason.Has(d.Reason, reason.NotReleased): // The step was retried.
		resume := api.DeploymentAction{Action: api.DeploymentResume}
		if next, err := deployment.ApplyAction(d, resume, s.deploymentInputs(d, d.By)); err == nil {
			s.putDeployment(next)
		}
	}
}

// stopReleases stops the release steps of a job that has been stopped or whose deployment has ended. Unless the job has
// been stopped, a step that may have begun is left to finish, because nobody wants half a migration.
func (s *state) stopReleases(job string, failed bool) {
	for _, run := range s.OneOffs(job) {
		if !run.Active || run.Job.IsConsole() {
			continue
		}
		pendingAfterFailure := failed && run.Status == api.OneOffPending
		if s.currentJob(job).Stopped || run.Allocation == 0 || pendingAfterFailure {
			s.stopJob(&StopJob{Name: run.Job.Name}, s.by)
		}
	}
}

// retriesRelease reports whether an unchanged job gets a new version because of a release step.
func (t *tables) retriesRelease(old, next *api.Job) bool {
	return model.RetriesRelease(old, next, t.deployments.Newest(old.Name))
}

// pendingReleases returns the tasks of a new version that have to wait for their release step. A revert restores a
// version as it was, so it only waits if that version never got past its step.
func pendingReleases(row *job, spec *api.Job, r registration) []string {
	if r.cause == api.CauseRevert {
		return spec.Unreleased
	}
	var earlier []*api.Job
	for _, v := range row.versions {
		earlier = append(earlier, v.job)
	}
	return spec.PendingReleases(earlier)
}
