package fsm

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"cube/api"
	"cube/api/brief"
	"cube/api/reason"
	"cube/internal/model"
)

// RevertsOnFailure reports whether the job has an active deployment whose failure would lead to a revert.
func (s *Snapshot) RevertsOnFailure(name string) bool {
	d := s.Deployment(name)
	return d != nil && d.Status.Active() && (s.jobs.get(name).revertsOnFailure() || s.revertsByDefault(d))
}

// revertsOnFailure reports whether a failed deployment of the current version should be reverted. A deployment caused
// by a secret change is reverted even without auto_revert, because the user who set the secret may know nothing about
// the job.
func (j *job) revertsOnFailure() bool {
	if slices.ContainsFunc(j.current().Tasks, func(t *api.Task) bool { return t.Update.AutoRevert }) {
		return true
	}
	pos := slices.IndexFunc(j.versions, func(v version) bool { return v.job.Stable })
	return pos >= 0 && pos == j.lastStable() && api.SameExceptSecrets(j.current(), j.versions[pos].job)
}

// revertFailed undoes the runs since the last stable version after a failed deployment, subject to revertsOnFailure.
func (s *state) revertFailed(d *model.Deployment) {
	row := s.jobs.get(d.Job)
	current := row.current()
	if current.Stopped || current.Version != d.Version {
		return
	}
	asked := row.revertsOnFailure()
	if !asked && !s.revertsByDefault(d) {
		return
	}
	plan, obstacle := s.planAutoRevert(row, d)
	if !asked && (obstacle != "" || slices.ContainsFunc(plan.Jobs, s.waitsForPerson)) {
		return // Only the whole run goes back unasked.
	}
	d.Reason = reason.Join(d.Reason, obstacle, plan.notes(d.Job))
	if obstacle == "" {
		s.noteRolledBackSecrets(current, plan.Jobs[0].Target)
		d.Status = api.DeploymentReverted
		d.RevertedTo = row.next
		// Store the deployment first. If it were still active, registering the new version would cancel it.
		s.putDeployment(d)
	}
	for _, j := range plan.Jobs {
		why := d.Reason
		if j.Current != current {
			why = reason.RunFailed.New(d.Job)
		}
		if j.Current != current && s.fsmVersion >= 2 {
			s.noteRolledBackSecrets(j.Current, j.Target)
		}
		j.Target.SubmittedBy = d.By
		j.Target.Origin = reason.RolledBack.New(j.Target.Version, j.Current.Version, why)
		s.registerJob(j.Target, registration{cause: api.CauseRevert, who: d.By, automatic: true})
	}
}

// planAutoRevert returns the jobs that can be reverted without a user's consent. If the failed job is not among them,
// it also returns why.
func (s *state) planAutoRevert(row *job, d *model.Deployment) (*RevertPlan, api.Reason) {
	pos := row.lastStable()
	obstacles := map[string]api.Reason{}
	switch {
	case d.Automatic: // The job could otherwise alternate between two versions forever.
		return &RevertPlan{}, reason.RevertedOnce.New()
	case row.current().IsRestart():
		return &RevertPlan{}, reason.SameAsBefore.New()
	case pos < 0:
		// There is no stable version, so undo only the job's latest run.
		pos = 1
		obstacles[row.name] = reason.NoStableVersion.New()
	}
	plan := s.undoRuns(row, pos, false)
	for i := range plan.Jobs {
		if name := plan.Jobs[i].Current.Name; obstacles[name] == "" {
			obstacles[name] = s.makeSafe(&plan.Jobs[i], plan)
		}
	}
	// Drop jobs from the plan until the routes of the rest have no conflict. A dropped job keeps its current routes.
	for {
		plan.drop(obstacles, row.current())
		refusal, refused := errors.AsType[*api.RouteError](s.CheckRoutes(plan.Targets()...))
		if !refused || len(plan.Jobs) == 0 {
			return plan, obstacles[row.name]
		}
		i := slices.IndexFunc(plan.Jobs, func(j RevertedJob) bool { return j.Current.Name == refusal.Claim.Job })
		obstacles[plan.Jobs[max(i, 0)].Current.Name] = reason.RevertRouteLost.New(refusal.Claim.Name)
	}
}

// makeSafe changes the target so that an automatic revert keeps the current databases, passwords, restrictions and
// backups, and the counts that somebody has set by hand. It returns why the job can't be reverted, or "".
func (s *state) makeSafe(j *RevertedJob, plan *RevertPlan) api.Reason {
	name := j.Current.Name
	switch {
	case slices.Contains(j.Current.NoRevertTo, j.Target.Version):
		return reason.RevertForbidden.New()
	case s.LacksImage(j.Target):
		return reason.RevertNoImage.New()
	}
	for _, t := range j.Target.KeepCounts(j.Current).Tasks {
		if hosts := servedHosts(j.Current, j.Current.Task(t.Name)); t.Count == 0 && len(hosts) > 0 {
			return reason.RevertOffline.New(hosts[0])
		}
	}
	// If only secrets differ, the new password has caused the failure, so it must not be kept.
	if !api.SameExceptSecrets(j.Current, j.Target) {
		j.Target, j.KeptSecrets = s.WithDataPasswords(j.Target)
	}
	j.keepDatabases()
	lost := s.keepRestrictions(j, plan)
	if lost != "" {
		return reason.RevertOpensPath.New(lost, name)
	}
	if api.SpecEqual(j.Current, j.Target) {
		if len(j.KeptDatabases) > 0 {
			return reason.OnlyDatabase.New(j.KeptDatabases[0], name)
		}
		return reason.OnlyRestricted.New()
	}
	if data, loses := s.noRevert[name]; loses {
		return reason.RevertLosesData.New(data, name)
	}
	j.Target.Tasks = withBackupsOf(j.Target, j.Current)
	if s.fsmVersion >= 2 && scaledByHand(j.Current) {
		if kept := withCountsOf(j.Target, j.Current); !api.SpecEqual(j.Current, kept) {
			j.Target = kept
		}
	}
	return ""
}

// takenPrivateRoute returns a route that target would take back from another job, where the route is now private. It
// returns "" if there is none.
func (p *RevertPlan) takenPrivateRoute(target *api.Job) string {
	claims := target.RouteClaims()
	for _, other := range p.Jobs {
		for _, t := range other.Current.Tasks {
			for _, r := range t.Routes {
				taken := other.Current.Name != target.Name &&
					slices.ContainsFunc(claims, func(c api.RouteClaim) bool { return c.Name == r.Pattern() })
				if taken && r.Private() {
					return r.Pattern()
				}
			}
		}
	}
	return ""
}

// drop removes the jobs that have an obstacle from the plan. If the failed job has to keep its new code, drop removes
// all other jobs too.
func (p *RevertPlan) drop(obstacles map[string]api.Reason, failed *api.Job) {
	own := obstacles[failed.Name]
	revertOthers := own == "" || failed.Replaces == 0 || reason.Has(own, reason.OnlyDatabase, reason.OnlyRestricted)
	var going []RevertedJob
	for _, j := range p.Jobs {
		why := obstacles[j.Current.Name]
		switch {
		case why == "" && revertOthers:
			going = append(going, j)
		case j.Current != failed:
			p.Staying = append(p.Staying, StayingJob{Name: j.Current.Name, Why: cmp.Or(why, reason.StaysToo.New())})
		}
	}
	p.Jobs = going
}

// notes says which other jobs are reverted, and which are not. It doesn't name those that stay in other namespaces,
// because the reader may only have access to the failed job's namespace.
func (p *RevertPlan) notes(failed string) api.Reason {
	const maxNames, maxExplained = 10, 3
	var notes []api.Reason
	var going, unexplained []string
	for _, j := range p.Jobs {
		if j.Current.Name != failed {
			going = append(going, j.Current.Name)
		}
		for _, task := range j.KeptDatabases {
			notes = append(notes, reason.DatabaseStays.New(j.Current.Name+"/"+task))
		}
	}
	elsewhere := false
	for _, j := range p.Staying {
		switch {
		case api.NamespaceOf(j.Name) != api.NamespaceOf(failed):
			elsewhere = true
		case len(notes) < maxExplained:
			notes = append(notes, reason.JobStays.New(j.Name, j.Why))
		default:
			unexplained = append(unexplained, j.Name)
		}
	}
	if len(unexplained) > 0 {
		notes = append(notes, reason.JobsStay.New(brief.List(unexplained, maxNames)))
	}
	if elsewhere {
		notes = append(notes, reason.NamespacesStay.New())
	}
	if len(going) > 0 {
		notes = slices.Insert(notes, 0, reason.AlsoReverted.New(brief.List(going, maxNames)))
	}
	return reason.Join(notes...)
}

// noteRolledBackSecrets updates Secret.RolledBack if new secret values are the only possible cause of the deployment's
// failure.
func (s *state) noteRolledBackSecrets(failed, stable *api.Job) {
	tried, working := failed.SecretVersions(), stable.SecretVersions()
	if len(tried) == 0 || !api.SameExceptSecrets(failed, stable) {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(tried)) {
		c, err := s.Secret(name)
		if err != nil {
			continue
		}
		triedNewValue := tried[name] == c.Last && working[name] != c.Last
		if !triedNewValue || slices.Contains(c.RolledBack, failed.Name) {
			continue
		}
		next := *c
		next.RolledBack = append(slices.Clone(c.RolledBack), failed.Name)
		s.putSecret(&next)
	}
}
