package fsm

import (
	"slices"

	"cube/api"
)

// startRelease launches a task's release step and records it in d, which the caller must store. It returns false if the
// step must not start now. A job never has two release steps that could be running, whatever the leader proposes.
func (s *state) startRelease(d *api.Deployment, task string) bool {
	parent := s.currentJob(d.Job)
	busy := slices.ContainsFunc(s.OneOffs(d.Job), func(r api.OneOffRun) bool { return r.Active && !r.Job.IsConsole() })
	if busy || d.Status != api.DeploymentRunning || !parent.AwaitsRelease(task) || d.Task(task) == nil {
		return false
	}
	t := parent.Task(task)
	child := parent.ReleaseJob(t)
	listed := func(_ *allocation, v api.VolumeRequest) bool { return slices.Contains(t.Release.Volumes, v.Name) }
	if s.lendVolumes(parent, child, listed) != nil {
		return false
	}
	d.Task(task).Release = s.launchOneOff(child, "-release-", "").Name
	s.emit(api.Event{Type: api.EventDeployment, Job: d.Job, Version: d.Version,
		Detail: api.NewReason(api.ReasonReleaseStarted, task, child.Name)})
	return true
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
			row = s.replaceVersion(row, i, released)
		}
	}
	s.emit(api.Event{Type: api.EventDeployment, Job: row.name, Version: run.OneOff.Version,
		Detail: api.NewReason(api.ReasonReleaseSucceeded, task)})
	if d := s.deployments.Newest(row.name); d != nil && d.Status == api.DeploymentRunning {
		next := *d
		next.ProgressAt = s.time()
		s.putDeployment(&next)
	}
	if !row.current().Stopped {
		s.evaluate(row, api.CauseOneOff, "", nil)
	}
}

// stopReleases stops the release steps of a job that has been stopped or whose deployment has ended. Unless the job has
// been stopped, a step that may have begun is left to finish, because nobody wants half a migration.
func (s *state) stopReleases(job string, failed bool) {
	for _, run := range s.OneOffs(job) {
		unwanted := s.currentJob(job).Stopped || run.Allocation == 0 || failed && run.Status == api.OneOffPending
		if unwanted && run.Active && !run.Job.IsConsole() {
			s.stopJob(&StopJob{Name: run.Job.Name}, s.by)
		}
	}
}

// retriesRelease reports whether an unchanged job gets a new version, so that its release step runs again.
func (t *tables) retriesRelease(j *api.Job) bool {
	return j.RetriesRelease(t.deployments.Newest(j.Name))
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
