package wait

import (
	"context"
	"fmt"

	"cube/api"
	"cube/command/cli"
)

// stopRuns stops the unfinished runs of a job and waits for them. A purge would stop them too, but without waiting.
func (m *Monitor) stopRuns(ctx context.Context, parent string, r api.StopRequest) error {
	jobs, _, err := m.cluster.ListJobs(ctx, api.Query{Prefix: parent})
	if err != nil {
		return cli.Failed(err, "listing the runs of %q", parent)
	}
	var runs []string
	for _, run := range jobs {
		if run.Parent != parent || run.Finished() {
			continue
		}
		_, err := cli.Write(ctx, m.Session, func(ctx context.Context, w api.WriteMeta) (*api.EvaluationView, error) {
			return m.cluster.StopJob(ctx, run.Name, r, w)
		})
		if err != nil && api.CodeOf(err) != api.CodeNotFound {
			return cli.Failed(err, "stopping %q", run.Name)
		}
		runs = append(runs, run.Name)
	}
	return m.awaitRuns(ctx, runs)
}

// awaitRuns waits until the given runs have stopped. It takes one at a time, because there can be a thousand.
func (m *Monitor) awaitRuns(ctx context.Context, runs []string) error {
	for _, name := range runs {
		each := NewMonitor(m.Session, m.cluster, m.timeout, m.verbose)
		r := each.wait(ctx, map[string]condition{name: newStopCondition("", fmt.Sprintf("run %q", name))}, nil)
		err := each.report(r, fmt.Sprintf("Detached. To check the run, run 'cube task status %s'", m.HintName(name)))
		if err != nil || r.detached {
			return err
		}
	}
	return nil
}

// reportEarlierRuns says what has become of the runs that a periodic job launched before its current version. It waits
// for those that the servers have stopped, so that the job can be dispatched right afterwards.
func (m *Monitor) reportEarlierRuns(ctx context.Context, status *api.JobStatus) error {
	if status == nil || status.Job.Periodic == nil || status.Launches == nil {
		return nil
	}
	var stopped []string
	for _, run := range status.Launches.Children {
		job := status.Job
		olderVersion := run.CreateIndex < job.ModifyIndex
		active := !run.Stopped && !run.Finished()
		switch {
		case run.Stopped && run.ModifyIndex == job.ModifyIndex:
			m.screen.log(true, fmt.Sprintf("Stopping run %q: it is failing, and it uses an older version", run.Name))
			stopped = append(stopped, run.Name)
		case !job.Periodic.AllowsOverlap() && olderVersion && active:
			m.screen.log(true, fmt.Sprintf("Run %q still uses an older version, and no run starts until it ends. If it is stuck, run 'cube task stop %s'", run.Name, m.HintName(run.Name)))
		}
	}
	return m.awaitRuns(ctx, stopped)
}
