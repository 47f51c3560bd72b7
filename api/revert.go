package api

// RevertRequest reverts a job to an earlier version. That undoes the runs since then, so the other jobs that they
// changed go back too.
type RevertRequest struct {
	// To is the version to revert to, in the same format as TagRequest.Version. It defaults to the latest one that
	// Job.CanRevertTo.
	To string `json:",omitempty"`
	// Alone leaves all other jobs as they are.
	Alone bool `json:",omitempty"`
	// KeepDatabases leaves the tasks as they are that would otherwise need consent to a LossDowngrade.
	KeepDatabases bool `json:",omitempty"`
	// DropRestrictions brings the routes back as they were. Otherwise, they keep the password, auth, from and
	// rate_limit that they have now.
	DropRestrictions bool `json:",omitempty"`
	// AcceptPublic and AcceptHostAccess are as in a Submission.
	AcceptPublic     []string `json:",omitempty"`
	AcceptHostAccess []string `json:",omitempty"`
	// CheckIndex, if set, must match the job's modify index. Otherwise, the request fails with CodeConflict and nothing
	// is written.
	CheckIndex *uint64 `json:",omitempty"`
}

// RevertPlan says what a RevertRequest would do.
type RevertPlan struct {
	Jobs       []JobRevert // the named job comes first; never nil
	CheckIndex uint64      // for RevertRequest.CheckIndex
	Warnings   []Problem   `json:",omitempty"` // includes the jobs and tasks that stay as they are
	Downtime   string      `json:",omitempty"` // see Forecast.Downtime
}

// JobRevert is one job's part of a RevertPlan.
type JobRevert struct {
	Name     string
	From, To uint64  // the current version, and the one that comes back
	Starts   bool    `json:",omitempty"` // the job is stopped now
	Commit   *Commit `json:",omitempty"` // of version To
	Diff     *Diff   // never nil
	Losses   []Loss  `json:",omitempty"` // what the revert would need consent for
}

// CanRevertTo reports whether v qualifies as the default revert target for j: it differs from j, and is stable. A job
// that only launches runs has no deployments, so any of its versions that was allowed to run counts as stable.
func (j *Job) CanRevertTo(v *Job) bool {
	proven := v.Stable || (v.Launches() && !v.AwaitsAnyRelease())
	return proven && v != j && !SpecEqual(v, j)
}
