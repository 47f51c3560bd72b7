package fsm

import (
	"slices"
	"strconv"

	"cube/api"
)

// RevertJob resubmits an older version as a new version. To is a version number, a tag, api.VersionCurrent or
// api.VersionPrevious. If empty, it defaults to the latest stable version. To is not resolved until the entry is
// applied, so a retried request is identical to the original.
type RevertJob struct {
	Name       string
	To         string
	CheckIndex *uint64 `json:",omitempty"`
}

func (*RevertJob) kind() Kind { return kindRevertJob }

func (s *state) revertJob(b *RevertJob, who string) Result {
	row := s.jobs.get(b.Name)
	if row.current() == nil {
		return refused(s.index, noJob(b.Name))
	}
	if err := s.checkIndex(b.CheckIndex, row.current()); err != nil {
		return refused(s.index, err)
	}
	pos, err := row.revertTarget(b.To)
	if err != nil {
		return refused(s.index, err)
	}
	spec := *row.versions[pos].job
	tag := ""
	if b.To != "" && b.To != strconv.FormatUint(spec.Version, 10) {
		tag = b.To
	}
	spec.SubmittedBy, spec.Origin = who, api.NewReason(api.ReasonReverted, spec.Version, tag)
	r := s.done()
	r.Registered = []RegisteredJob{s.registerJob(&spec, registration{cause: api.CauseRevert, who: who})}
	return r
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

// revertFailed resubmits the last stable version after a failed deployment if the job has auto_revert set. A failed
// revert is never itself reverted, since the job could otherwise alternate between two versions forever.
func (s *state) revertFailed(d *api.Deployment) {
	row := s.jobs.get(d.Job)
	current := row.current()
	if current.Stopped || current.Version != d.Version ||
		!slices.ContainsFunc(current.Tasks, func(t *api.Task) bool { return t.Update.AutoRevert }) {
		return
	}
	if d.Automatic {
		d.Reason = api.JoinReasons(d.Reason, api.NewReason(api.ReasonRevertedOnce))
		return
	}
	if current.IsRestart() {
		d.Reason = api.JoinReasons(d.Reason, api.NewReason(api.ReasonSameAsBefore))
		return
	}
	pos := row.lastStable()
	if pos < 0 {
		d.Reason = api.JoinReasons(d.Reason, api.NewReason(api.ReasonNoStableVersion))
		return
	}
	spec := *row.versions[pos].job
	d.Status, d.RevertedTo = api.DeploymentReverted, row.next
	spec.SubmittedBy, spec.Origin = d.By, api.NewReason(api.ReasonRolledBack, spec.Version, d.Version, d.Reason)
	// Store the deployment first. If it were still active, registering the new version would cancel it.
	s.putDeployment(d)
	s.registerJob(&spec, registration{cause: api.CauseRevert, who: d.By, automatic: true})
}
