package fsm

import (
	"slices"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/fsm/deployment"
	"cube/internal/model"
)

// beginDeployment starts a deployment for a new version of a service job and cancels the previous deployment. The
// second argument is the previous version, or nil.
func (s *state) beginDeployment(j, before *api.Job, r registration) {
	last := s.deployments.Newest(j.Name)
	if before != nil && before.Stopped {
		before = nil
	}
	var d *model.Deployment
	if j.Type == api.JobService {
		d = deployment.Begin(s.newID(), j, before, last, r.who, time.Unix(0, s.now).UTC())
		d.CreateIndex, d.Automatic = s.index, r.automatic
		d.Repair = before != nil && s.siteIsDown(before)
		for i := range d.Tasks {
			// An automatic revert needs no canaries, because it restores a stable version. A task also needs none if
			// its instances already match j, because a release step held the previous update back.
			waited := before != nil && before.AwaitsAnyRelease()
			if r.automatic || (waited && s.alreadyRuns(j, d.Tasks[i].Task)) {
				d.Tasks[i].Canaries = 0
			}
		}
	}
	s.cancelDeployment(j.Name, reason.Superseded.New(j.Version), r.who)
	if d != nil {
		s.putDeployment(d)
		s.pruneDeployments(j.Name, model.KeptDeployments)
	}
}

// alreadyRuns reports whether the task has instances, and j replaces none of them.
func (s *state) alreadyRuns(j *api.Job, task string) (same bool) {
	var compared *api.Task // Most instances have the same version, and the comparison is expensive.
	s.eachOfJob(s.jobs.get(j.Name).handle, func(a allocation) bool {
		if !a.wanted() || s.names[a.task] != task {
			return true
		}
		if s.taskOf(&a) == compared {
			return true
		}
		compared = s.taskOf(&a)
		same = api.SameInstance(compared, j.Task(task))
		return same
	})
	return same
}

// cancelDeployment cancels the job's active deployment, if any.
func (s *state) cancelDeployment(job string, reason api.Reason, who string) {
	if d := s.deployments.Newest(job); d != nil && d.Status.Active() {
		next := *d
		next.Status = api.DeploymentCancelled
		next.Reason = reason
		next.By = who
		s.putDeployment(&next)
		s.stopReleases(job, false)
	}
}

func (s *state) putDeployment(d *model.Deployment) {
	d.ModifyIndex, d.ModifiedAt = s.index, time.Unix(0, s.now).UTC()
	s.emitDeployment(s.deployments.Get(d.ID), d)
	s.deployments.Set(d)
	s.touch(WatchKey{Table: TableDeployments, Key: d.Job})
}

// pruneDeployments deletes a job's oldest deployments, keeping at most the given number.
func (s *state) pruneDeployments(job string, keep int) {
	all := s.deployments.OfJob(job)
	for _, d := range all[min(keep, len(all)):] {
		s.deployments.Delete(d)
		s.touch(WatchKey{Table: TableDeployments, Key: job})
		s.deleted[TableDeployments] = s.index
	}
}

// ChangeDeployment is a user's request to change a deployment.
type ChangeDeployment struct {
	ID api.ID
	api.DeploymentAction
}

func (b *ChangeDeployment) apply(s *state, who string) Result {
	old := s.deployments.Get(b.ID)
	if old == nil {
		return refused(s.index, api.Errorf(api.CodeNotFound, "deployment %s not found", s.text.Format(b.ID)))
	}
	d, err := deployment.ApplyAction(old, b.DeploymentAction, s.deploymentInputs(old, who))
	if err != nil {
		return refused(s.index, err)
	}
	d.Reason = reason.Limit(d.Reason, api.MaxStatusMessage)
	s.updateDeployment(d)
	return s.done()
}

// AdvanceDeployments applies the deployment transitions proposed by the leader. Stale transitions are ignored. If a
// deployment fails and the job has auto_revert, the job is reverted to its last stable version.
type AdvanceDeployments struct{ Moves []deployment.Step }

func (b *AdvanceDeployments) apply(s *state, who string) Result {
	for i := range b.Moves {
		old := s.deployments.Get(b.Moves[i].ID)
		if old == nil {
			continue
		}
		d := deployment.Apply(old, &b.Moves[i], s.deploymentInputs(old, who))
		if d == nil {
			continue
		}
		if b.Moves[i].To == model.StepRelease && !s.startRelease(d, b.Moves[i].Task) {
			continue
		}
		s.updateDeployment(d)
	}
	return s.done()
}

// deploymentInputs collects the state that a deployment transition depends on.
func (s *state) deploymentInputs(d *model.Deployment, who string) deployment.Inputs {
	j := s.jobs.get(d.Job)
	current := j.current()
	return deployment.Inputs{
		Current: current != nil && !current.Stopped && current.Version == d.Version,
		Healthy: func(task string) (n int) {
			s.eachOfJob(j.handle, func(a allocation) bool {
				if s.names[a.task] != task || uint64(a.version) != d.Version {
					return true
				}
				if a.wanted() && a.proven() {
					n++
				}
				return true
			})
			return n
		},
		Who: who, Now: time.Unix(0, s.now).UTC(),
	}
}

// updateDeployment stores a deployment and applies its side effects: marking the version stable, reverting the job, or
// creating an evaluation.
func (s *state) updateDeployment(d *model.Deployment) {
	old := s.deployments.Get(d.ID)
	row := s.jobs.get(d.Job)
	if d.Status == api.DeploymentFailed {
		s.stopReleases(d.Job, true)
		s.revertFailed(d)
	}
	s.putDeployment(d)
	if d.Status == api.DeploymentSuccessful {
		if deployment.Proven(d) {
			stable := *row.current()
			stable.Stable = true
			s.replaceVersion(row, 0, &stable)
		}
		return
	}
	if d.Status == api.DeploymentReverted {
		return
	}
	changed := d.Status != old.Status || numPromoted(d) != numPromoted(old)
	trialEnded := slices.ContainsFunc(old.OnTrial, func(task string) bool { return !d.KeepsLastOld(task) })
	if (changed || trialEnded) && !row.current().Stopped {
		s.evaluate(row, api.CauseDeployment, "", nil)
	}
}

// numPromoted counts the tasks whose canaries have been promoted.
func numPromoted(d *model.Deployment) (n int) {
	for i := range d.Tasks {
		if d.Tasks[i].Promoted {
			n++
		}
	}
	return n
}

// Deployment returns the deployment for the job's current version, or nil if there is none.
func (s *Snapshot) Deployment(job string) *model.Deployment {
	d, j := s.deployments.Newest(job), s.Job(job)
	if d == nil || j == nil || d.Version != j.Version {
		return nil
	}
	return d
}

// Deployments returns the deployment table. The caller must not modify it.
func (s *Snapshot) Deployments() *deployment.Table { return &s.deployments }

func (t *tables) persistDeployments(k *snapshotWriter) {
	t.deployments.Each(func(d *model.Deployment) bool {
		k.json(d)
		return k.row()
	})
}

func (s *state) restoreDeployment(r *reader) {
	d := &model.Deployment{}
	r.json(d)
	if r.Err != nil {
		return
	}
	knownStatus := slices.Contains(deployment.Statuses(), d.Status)
	if s.jobs.get(d.Job).current() == nil || s.deployments.Get(d.ID) != nil || !knownStatus {
		r.Fail("deployment %d for job %q is a duplicate or has an invalid job or status", d.ID, d.Job)
		return
	}
	s.deployments.Set(d)
}
