package jobs

import (
	"slices"
	"time"

	"cube/agent/server/security/access"
	"cube/api"
	"cube/api/problemkind"
	"cube/api/reason"
	"cube/api/wording"
	"cube/fsm"
)

// workProblems returns the problems of a job that doesn't do its work, whatever the state of its instances. The most
// important comes first.
func workProblems(s *fsm.Snapshot, j *api.Job, summary *api.JobSummary, now time.Time) (found []api.Problem) {
	if w := s.ReleaseWait(j); w.Failed {
		found = append(found, wording.AwaitedReleaseProblem(j, w, s.LaunchedVersion(j.Name)))
	}
	if p, ok := scheduleProblem(s, j, summary, now); ok {
		p.ID = "schedule/" + j.Name
		found = append(found, p)
	}
	if len(summary.RouteFailures) > 0 {
		found = append(found, routeProblems(j, summary.RouteFailures)...)
	}
	if !j.Stopped && !summary.Finished() {
		if p := access.TokenProblem(s, j, now); p != nil {
			found = append(found, *p)
		}
	}
	return found
}

// workProblem returns api.JobSummary.WorkProblem, given the job's entries in the cluster's list.
func workProblem(listed []api.Problem) *api.Problem {
	for _, p := range listed {
		if problemkind.Of(p.Kind).Blocks == problemkind.BlocksWork {
			return &p
		}
	}
	return nil
}

// routeProblems returns a problem for each task that has failing routes.
func routeProblems(j *api.Job, failures []api.RouteFailure) (found []api.Problem) {
	taskOf := map[string]string{}
	for _, c := range j.RouteClaims() {
		taskOf[c.Name] = c.Task
	}
	for _, t := range j.Tasks {
		isOthers := func(f api.RouteFailure) bool { return taskOf[f.Route] != t.Name }
		if own := slices.DeleteFunc(slices.Clone(failures), isOthers); len(own) > 0 {
			p := wording.RouteFailureProblem(j.Name, own)
			p.Task = t.Name
			found = append(found, p)
		}
	}
	return found
}

// scheduleProblem finds a scheduled run that did not start.
func scheduleProblem(s *fsm.Snapshot, j *api.Job, summary *api.JobSummary, now time.Time) (p api.Problem, ok bool) {
	if summary.Status == api.JobBlocked {
		return wording.BlockedScheduleProblem(j), true
	}
	if j.Periodic == nil || j.Stopped || j.Launched == nil {
		return p, false
	}
	// The leader records each launch that it skips, so this only happens if it can't.
	if next, _ := j.Periodic.Next(j.Launched.Time); !next.IsZero() && now.Sub(next) > normalWait {
		return wording.MissedRunProblem(j, next, ""), true
	}
	if !reason.Has(j.Launched.Note, reason.NoLeader) {
		return p, false
	}
	last := lastRun(s, j)
	madeUp := last != nil && last.SubmittedAt.After(j.Launched.Time)
	return wording.MissedRunProblem(j, j.Launched.Time, j.Launched.Note), !madeUp
}
