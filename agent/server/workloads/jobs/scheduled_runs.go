package jobs

import (
	"cmp"

	"cube/api"
	"cube/api/wording"
)

// isOnSchedule reports whether j is a run of a periodic job that still launches runs. Its failure is then a problem
// until a later run completes.
func (in *inspector) isOnSchedule(j *api.Job) bool {
	parent := in.Job(j.Parent)
	return parent != nil && parent.Periodic != nil && !parent.Stopped
}

// laterRunCompleted reports whether j is a run of a periodic job that has succeeded since.
func (in *inspector) laterRunCompleted(j *api.Job) (found bool) {
	if parent := in.Job(j.Parent); parent == nil || parent.Periodic == nil {
		return false
	}
	in.Launches().Each(j.Parent, func(name string) bool { // newest first
		found = in.Summary(name).Status == api.JobComplete
		return !found && name != j.Name
	})
	return found
}

// cutShortProblem finds the instances of a scheduled run that were lost or stopped, and that nothing replaces.
func (in *inspector) cutShortProblem(j *api.Job, t *api.Task) (_ api.Problem, ok bool) {
	if !j.RunsOnce(t) || !in.isOnSchedule(j) {
		return api.Problem{}, false
	}
	f := wording.FailingInstances{Desired: t.Count, Label: wording.TaskLabel(j, t.Name)}
	for row := range in.JobRows(j.Name) {
		isCurrent := row.Task == t.Name && row.Version == j.Version && int(row.Slot) < j.Slots(t)
		if isCurrent && row.CutShort() && !row.NeverBegan(in.StartedAt(row.ID)) {
			f.Count++
			f.Row = row
		}
	}
	if f.Count == 0 {
		return api.Problem{}, false
	}
	f.Node = in.NodeName(f.Row.Node)
	message, stop := in.AllocationReasons(f.Row.ID)
	return wording.CutShortProblem(&f, cmp.Or(stop, message)), true
}

// withDispatchHint says how to make up for a scheduled run that has failed.
func (in *inspector) withDispatchHint(p api.Problem, j *api.Job, s *api.JobSummary) api.Problem {
	isFinal := s.Status == api.JobFailed || p.Kind == api.KindRunCutShort
	if !isFinal || !in.isOnSchedule(j) {
		return p
	}
	return wording.WithDispatchHint(p, j.Parent)
}
