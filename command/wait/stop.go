package wait

import (
	"context"
	"flag"
	"fmt"
	"slices"

	"cube/api"
	"cube/command/cli"
)

// StopFlags holds the flags shared by commands that request a stop and wait for it to complete.
type StopFlags struct {
	Purge           bool
	Detach, Verbose bool
	Timeout         cli.TimeoutFlag
	NoDelay         bool
}

// Declare declares -detach, -verbose, -no-shutdown-delay and -timeout.
func (o *StopFlags) Declare(f *flag.FlagSet) {
	f.BoolVar(&o.Detach, "detach", false, "Print the evaluation ID and return immediately.")
	f.BoolVar(&o.Verbose, "verbose", false, "Show full IDs and exact times.")
	f.BoolVar(&o.NoDelay, "no-shutdown-delay", false,
		"Ignore the task's shutdown_delay and drain settings, even for instances that are already shutting down.")
	cli.TimeoutVar(f, &o.Timeout, "")
}

// Request returns the request that the flags ask for.
func (o *StopFlags) Request() api.StopRequest { return api.StopRequest{NoShutdownDelay: o.NoDelay} }

// ForJobStop waits until all instances of a job have stopped, then purges the job if requested. eval is the ID of
// the stop's evaluation, or "" if the job was already stopped.
func ForJobStop(ctx context.Context, s *cli.Session, cluster api.Cluster, o StopFlags, eval, job string) error {
	return waitForStop(ctx, s, cluster, o, eval, job, newStopCondition("", fmt.Sprintf("job %q", job)))
}

// ForTaskStop waits until a task that was scaled to 0 has stopped.
func ForTaskStop(ctx context.Context, s *cli.Session, cluster api.Cluster, o StopFlags, eval, job, task string) error {
	stopped := newStopCondition("", fmt.Sprintf("task %q", job+"/"+task))
	stopped.task = task
	return waitForStop(ctx, s, cluster, o, eval, job, stopped)
}

// ForAllocationStop waits until an allocation has stopped.
func ForAllocationStop(ctx context.Context, s *cli.Session, cluster api.Cluster, o StopFlags, eval string,
	a *api.Allocation) error {
	return waitForStop(ctx, s, cluster, o, eval, a.Job, newStopCondition(a.ID, "instance "+cli.Printable(a.Name)))
}

// waitForStop waits until the condition is met, then purges the job if requested.
func waitForStop(ctx context.Context, s *cli.Session, cluster api.Cluster, o StopFlags, eval, job string,
	c *stopCondition) error {
	ctx, stop := s.Interrupt(ctx)
	defer stop()
	m := NewMonitor(s, cluster, o.Timeout, o.Verbose)
	if eval != "" { // There is no evaluation if the job was already stopped.
		m.screen.log(true, "Stopping "+c.name+evaluationNote(eval, o.Verbose))
	}
	r := m.wait(ctx, map[string]condition{job: c}, nil)
	err := m.report(r, fmt.Sprintf("Detached. To check the job, run 'cube task status %s'", m.HintName(job)))
	if err != nil || r.detached {
		return err
	}
	justStopped := eval != "" && c.status != nil && c.status.Job.Stopped
	if justStopped && slices.ContainsFunc(c.status.Job.Tasks, hasBackups) {
		m.screen.log(false, "Cube now makes a last backup. Before you switch off a machine, see 'cube volume list'")
	}
	if !o.Purge {
		return nil
	}
	if c.status != nil && c.status.Job.Launches() {
		if err := m.stopRuns(ctx, job, o.Request()); err != nil || ctx.Err() != nil {
			return err
		}
	}
	if err := purgeJob(ctx, s, cluster, job); err != nil {
		return err
	}
	m.screen.log(true, fmt.Sprintf("Job %q has been purged", job))
	return nil
}

func hasBackups(t *api.Task) bool {
	return t.Count > 0 && slices.ContainsFunc(t.Volumes, func(r api.VolumeRequest) bool { return r.Backup != nil })
}

// purgeJob deletes a job that has stopped.
func purgeJob(ctx context.Context, s *cli.Session, cluster api.Cluster, name string) error {
	_, err := cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (struct{}, error) {
		return struct{}{}, cluster.PurgeJob(ctx, name, w)
	})
	// If the job is not found, an earlier attempt must have succeeded and its response was lost.
	if err != nil && api.CodeOf(err) != api.CodeNotFound {
		return cli.Failed(err, "purging %q", name)
	}
	return nil
}
