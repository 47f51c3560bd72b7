package wait

import (
	"context"
	"fmt"
	"slices"

	"cube/api"
	"cube/api/logmerge"
	"cube/command/show"
)

// crash is a run that failed while the command waited. It is shown even if the next run is healthy, because that run
// may only skip the work that the failed run left unfinished.
type crash struct {
	instance *api.Allocation // as it was soon after the crash
	tail     chan string     // receives the result of show.ReadTail
}

// crashedRun returns the instance's latest run that has failed since the submission, or 0. See api.LogRequest.Run.
func (c *runCondition) crashedRun(a *api.Allocation) uint32 {
	if a.JobVersion != c.version || !logmerge.MayHaveLogs(a, a.Part) {
		return 0
	}
	if endedRuns(a) <= c.earlierRuns[a.ID] {
		return 0
	}
	if a.Excused && a.Phase != api.PhaseFailed {
		return 0
	}
	return endedRuns(a)
}

// endedRuns counts the runs that have ended with a restart or a failure.
func endedRuns(a *api.Allocation) uint32 {
	if a.Phase == api.PhaseFailed {
		return uint32(a.Restarts) + 1
	}
	return uint32(a.Restarts)
}

// runsBeforeSubmission returns endedRuns for the instances that are older than the submission.
func (c *runCondition) runsBeforeSubmission(status *api.JobStatus) map[string]uint32 {
	runs := map[string]uint32{}
	for _, a := range status.Allocations {
		if c.unchanged || c.submitted == 0 || a.CreateIndex < c.submitted {
			runs[a.ID] = endedRuns(a)
		}
	}
	return runs
}

// noteCrashes starts to read the output of each task's first crash. That can't wait for the end: nodes only have the
// tails of a few runs, and a CI token may no longer read them once the deployment has succeeded.
func (m *runMonitor) noteCrashes(ctx context.Context, c *runCondition) {
	if c.status == nil || c.dispatched {
		return
	}
	for _, a := range c.status.Allocations {
		sameTask := func(x crash) bool { return x.instance.Job == a.Job && x.instance.Task == a.Task }
		if run := c.crashedRun(a); run > 0 && !slices.ContainsFunc(m.crashes, sameTask) {
			x := crash{a, make(chan string, 1)}
			m.crashes = append(m.crashes, x)
			go func() { x.tail <- show.ReadTail(ctx, m.cluster, a, run) }()
		}
	}
}

// printCrashes waits for the output of the crashes, and prints it unless it is among the tails that were shown.
func (m *runMonitor) printCrashes(ctx context.Context, shown []string) {
	for _, x := range m.crashes {
		tail := <-x.tail
		if ctx.Err() != nil || slices.ContainsFunc(shown, func(s string) bool { return show.Repeats(tail, s) }) {
			continue
		}
		title := "Last output from " + show.FailingName(x.instance) + " before it first failed"
		if x.instance.ExitCode != nil && x.instance.Part == "" {
			title += " with " + show.LastExit(x.instance)
		}
		fmt.Fprintf(m.Stdout, "\n%s\n%s", m.Style.Heading(title), tail)
	}
}
