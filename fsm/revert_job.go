package fsm

import (
	"errors"
	"maps"
	"slices"
	"strconv"

	"cube/api"
	"cube/api/reason"
	"cube/internal/lib/model"
)

// RevertJob resubmits an older version as a new version. The To field holds a version number, a tag, api.VersionCurrent
// or api.VersionPrevious, and defaults to the latest stable version. The field is not resolved until the entry is
// applied, so a retried request is identical to the original.
type RevertJob struct {
	Name       string
	To         string
	CheckIndex *uint64 `json:",omitempty"`
	// Forbidden lists the versions that the user is not allowed to submit.
	Forbidden []uint64 `json:",omitempty"`
}

func (b *RevertJob) apply(s *state, who string) Result {
	row := s.jobs.get(b.Name)
	if row.current() == nil {
		return refused(s.index, noJob(b.Name))
	}
	if err := s.checkIndex(b.CheckIndex, row.current()); err != nil {
		return refused(s.index, err)
	}
	if err := row.current().CheckNotOneOff(); err != nil {
		return refused(s.index, err)
	}
	pos, err := row.revertTarget(b.To)
	if err != nil {
		return refused(s.index, err)
	}
	target, _ := s.WithDataPasswords(row.versions[pos].job)
	spec := *target
	if slices.Contains(b.Forbidden, spec.Version) {
		return refused(s.index, api.Errorf(api.CodeForbidden,
			"you are not allowed to revert to version %d because it uses the raw_exec driver, an api block, an exposed port, a wildcard host or a volume that was not created for the job's namespace", spec.Version))
	}
	// Only check that the secrets still exist. The old job version keeps the other values that it had.
	if _, err := s.PinSecrets(&spec); err != nil {
		return refused(s.index, err)
	}
	if err := s.checkRunnable(&spec); err != nil {
		return refused(s.index, err)
	}
	if err := s.CheckRoutes(&spec); err != nil {
		return refused(s.index, err)
	}
	if err := s.checkStoredCopy(row.name, row.versions[pos].bytes); err != nil {
		return refused(s.index, err)
	}
	if err := s.CheckAddresses(&spec); err != nil {
		return refused(s.index, err)
	}
	tag := ""
	if b.To != "" && b.To != strconv.FormatUint(spec.Version, 10) {
		tag = b.To
	}
	spec.SubmittedBy, spec.Origin = who, reason.Reverted.New(spec.Version, tag)
	spec.NoRevertTo = b.Forbidden
	r := s.done()
	r.Registered = []RegisteredJob{s.registerJob(&spec, registration{cause: api.CauseRevert, who: who})}
	return r
}

// RevertTarget returns the version that RevertJob would restore, or nil if there is none.
func (s *Snapshot) RevertTarget(name, to string) *api.Job {
	if row := s.jobs.get(name); row.current() != nil {
		if pos, err := row.revertTarget(to); err == nil {
			return row.versions[pos].job
		}
	}
	return nil
}

// revertTarget returns the position of the version to revert to.
func (j *job) revertTarget(to string) (int, error) {
	if to != "" {
		return j.find(to)
	}
	pos := j.lastStable()
	if pos < 0 && len(j.versions) == 1 {
		return 0, api.Errorf(api.CodeNotFound, "job %.80q has no earlier version to revert to", j.name)
	}
	if pos < 0 {
		return 0, api.Errorf(api.CodeNotFound,
			"job %.80q has no other stable version to revert to. Specify one of these versions: %s",
			j.name, j.versionNames())
	}
	return pos, nil
}

// lastStable returns the position of the latest stable version whose content differs from the current version, or -1.
func (j *job) lastStable() int {
	return slices.IndexFunc(j.versions, func(v version) bool {
		return j.current().CanRevertTo(v.job)
	})
}

// RevertsOnFailure reports whether the job has an active deployment whose failure would lead to a revert.
func (s *Snapshot) RevertsOnFailure(name string) bool {
	d := s.Deployment(name)
	return d != nil && d.Status.Active() && s.jobs.get(name).revertsOnFailure()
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

// revertFailed resubmits the last stable version after a failed deployment, subject to revertsOnFailure. A failed
// revert is never itself reverted, since the job could otherwise alternate between two versions forever.
func (s *state) revertFailed(d *model.Deployment) {
	row := s.jobs.get(d.Job)
	current := row.current()
	if current.Stopped || current.Version != d.Version || !row.revertsOnFailure() {
		return
	}
	if d.Automatic {
		d.Reason = reason.Join(d.Reason, reason.RevertedOnce.New())
		return
	}
	if current.IsRestart() {
		d.Reason = reason.Join(d.Reason, reason.SameAsBefore.New())
		return
	}
	pos := row.lastStable()
	if pos < 0 {
		d.Reason = reason.Join(d.Reason, reason.NoStableVersion.New())
		return
	}
	spec := *row.versions[pos].job
	if slices.Contains(current.NoRevertTo, spec.Version) {
		d.Reason = reason.Join(d.Reason, reason.RevertForbidden.New())
		return
	}
	if s.LacksImage(&spec) {
		d.Reason = reason.Join(d.Reason, reason.RevertNoImage.New())
		return
	}
	if !api.SameExceptSecrets(current, &spec) { // Otherwise, the new password is what has failed.
		withPasswords, _ := s.WithDataPasswords(&spec)
		spec.Tasks = withPasswords.Tasks
	}
	var lost string
	if spec.Tasks, lost = s.withRestrictionsOf(&spec, current); lost != "" {
		d.Reason = reason.Join(d.Reason, reason.RevertOpensPath.New(lost, d.Job))
		return
	}
	if api.SpecEqual(current, &spec) {
		d.Reason = reason.Join(d.Reason, reason.OnlyRestricted.New())
		return
	}
	var refusal *api.RouteError
	if errors.As(s.CheckRoutes(&spec), &refusal) {
		d.Reason = reason.Join(d.Reason, reason.RevertRouteLost.New(refusal.Claim.Name))
		return
	}
	if name, loses := s.noRevert[d.Job]; loses {
		d.Reason = reason.Join(d.Reason, reason.RevertLosesData.New(name, d.Job))
		return
	}
	spec.Tasks = withBackupsOf(&spec, current)
	s.noteRolledBackSecrets(current, &spec)
	d.Status, d.RevertedTo = api.DeploymentReverted, row.next
	spec.SubmittedBy, spec.Origin = d.By, reason.RolledBack.New(spec.Version, d.Version, d.Reason)
	// Store the deployment first. If it were still active, registering the new version would cancel it.
	s.putDeployment(d)
	s.registerJob(&spec, registration{cause: api.CauseRevert, who: d.By, automatic: true})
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
		if err != nil || tried[name] != c.Last || working[name] == c.Last ||
			slices.Contains(c.RolledBack, failed.Name) {
			continue
		}
		next := *c
		next.RolledBack = append(slices.Clone(c.RolledBack), failed.Name)
		s.putSecret(&next)
	}
}
