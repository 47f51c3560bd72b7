package periodic

import (
	"time"

	"cube/api"
	"cube/fsm"
)

// Status returns a job's upcoming launch times and its child jobs. It returns nil unless the job is periodic or
// parameterized.
func Status(snapshot *fsm.Snapshot, job *api.Job, now time.Time) *api.LaunchStatus {
	if !job.Launches() {
		return nil
	}
	out := &api.LaunchStatus{}
	const shown = 3
	for len(out.Next) < shown && !job.Stopped && job.Periodic != nil {
		next, err := job.Periodic.Next(now)
		if err != nil || next.IsZero() {
			break
		}
		out.Next = append(out.Next, next)
		now = next
	}
	snapshot.Launches().Each(job.Name, func(name string) bool {
		child := snapshot.Summary(name)
		if len(out.Children) < api.MaxShownChildren {
			out.Children = append(out.Children, child)
		}
		if out.Counts == nil {
			out.Counts = map[string]int{}
		}
		out.Counts[child.Status]++
		return true
	})
	return out
}
