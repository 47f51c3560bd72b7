package jobs

import (
	"context"

	"cube/api"
	"cube/fsm"
	"cube/internal/model"
)

// maxFailureLines is enough for an error with a long stack trace.
const maxFailureLines = 500

// authorizeLogs returns the part of a request that the caller may read. Without CapLogs, that is the last output of the
// caller's own failure.
func authorizeLogs(ctx context.Context, snapshot *fsm.Snapshot, row model.AllocationRow,
	r api.LogRequest) (api.LogRequest, error) {
	p := api.PermissionsFrom(ctx)
	err := p.RequireFor(api.CapLogs, row.Job)
	if err == nil || r.Follow {
		return r, err
	}
	caller, _ := api.CallerFrom(ctx)
	if p.RequireFor(api.CapRun, row.Job) != nil || !isFailureOf(caller.Name, snapshot, row) {
		return r, err
	}
	if r.Tail < 0 || r.Tail > maxFailureLines {
		r.Tail = maxFailureLines
	}
	return r, nil
}

// isFailureOf reports whether an instance fails in a version that the given user submitted and that has never worked.
func isFailureOf(who string, snapshot *fsm.Snapshot, row model.AllocationRow) bool {
	j := snapshot.JobVersion(row.Job, row.Version)
	if j == nil || j.IsConsole() {
		return false
	}
	unhealthyService := j.Type == api.JobService && row.Health != api.HealthHealthy
	failing := row.Phase == api.PhaseFailed || row.Restarts > 0 || unhealthyService
	if j.OneOff != nil {
		j = snapshot.JobVersion(j.Parent, j.OneOff.Version)
	}
	if !failing || j == nil {
		return false
	}
	// An older instance was updated in place, and has the output of somebody else's version.
	createdForVersion := row.CreatedAt >= j.SubmittedAt.UnixNano()
	return j.SubmittedBy == who && !j.Stable && createdForVersion
}
