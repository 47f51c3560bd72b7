package fsm

import (
	"slices"
	"strconv"

	"cube/api"
	"cube/api/reason"
)

// RevertJob resubmits earlier versions as new ones, atomically; see api.RevertRequest and RevertPlan. The To field
// holds a version number, a tag, api.VersionCurrent or api.VersionPrevious, and defaults to the latest stable version.
// It is not resolved until the entry is applied, so a retried request is identical to the original.
type RevertJob struct {
	Name             string
	To               string
	Alone            bool    `json:",omitempty"`
	KeepDatabases    bool    `json:",omitempty"`
	DropRestrictions bool    `json:",omitempty"`
	CheckIndex       *uint64 `json:",omitempty"`
	// Admitted, unless it is nil, has the versions that the leader has checked. The command fails if it finds others.
	Admitted []AdmittedVersion `json:",omitzero"`
}

// AdmittedVersion is an earlier version that the user may run.
type AdmittedVersion struct {
	Job        string
	Version    uint64
	NoRevertTo []uint64 `json:",omitempty"` // for the new version; see api.Job
}

func (b *RevertJob) apply(s *state, who string) Result {
	plan, err := s.PlanRevert(b)
	if err != nil {
		return refused(s.index, err)
	}
	targets := plan.Targets()
	matches := func(a AdmittedVersion, j *api.Job) bool { return a.Job == j.Name && a.Version == j.Version }
	if b.Admitted != nil && !slices.EqualFunc(b.Admitted, targets, matches) {
		return refused(s.index, api.Errorf(api.CodeConflict,
			"job %.80q or another job of its run changed while Cube checked the revert: try again", b.Name))
	}
	if err := s.CheckRevert(targets); err != nil {
		return refused(s.index, err)
	}
	for i, a := range b.Admitted {
		targets[i].NoRevertTo = a.NoRevertTo
	}
	r := s.done()
	for _, spec := range targets {
		tag := ""
		if spec.Name == b.Name && b.To != strconv.FormatUint(spec.Version, 10) {
			tag = b.To
		}
		spec.SubmittedBy = who
		spec.Origin = reason.Reverted.New(spec.Version, tag)
		r.Registered = append(r.Registered, s.registerJob(spec, registration{cause: api.CauseRevert, who: who}))
	}
	return r
}

// CheckRevert returns the error that RevertJob would give for the targets of a RevertPlan.
func (t *tables) CheckRevert(targets []*api.Job) error {
	var size int64
	for _, j := range targets {
		// Only check that the secrets still exist. An earlier version keeps the values that it had.
		if _, err := t.PinSecrets(j); err != nil {
			return err
		}
		if err := t.checkRunnable(j); err != nil {
			return err
		}
		size += rowBytes(j)
	}
	if err := t.checkVersions(targets); err != nil {
		return err
	}
	return t.checkStoredCopy(targets[0].Name, size)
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
// A version that was rolled back with its run doesn't count.
func (j *job) lastStable() int {
	var rejected uint64
	for pos, v := range j.versions {
		if v.job.SubmittedVersion() != rejected && j.current().CanRevertTo(v.job) {
			return pos
		}
		if reason.Has(v.job.Origin, reason.RolledBack) {
			rejected = v.job.Replaces
		}
	}
	return -1
}
