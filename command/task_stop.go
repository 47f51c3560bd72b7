package command

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"

	"cube/api"
)

// stopFlags holds the flags shared by commands that request a stop and wait for it to complete.
type stopFlags struct {
	purge           bool
	detach, verbose bool
	timeout         timeoutFlag
	noDelay         bool
}

func (o *stopFlags) declare(f *flag.FlagSet) {
	f.BoolVar(&o.detach, "detach", false, "Print the evaluation ID and return immediately.")
	f.BoolVar(&o.verbose, "verbose", false, "Show full IDs and exact times.")
	f.BoolVar(&o.noDelay, "no-shutdown-delay", false,
		"Ignore the task's shutdown_delay and drain settings, even for instances that are already shutting down.")
	timeoutVar(f, &o.timeout, "")
}

func (o *stopFlags) request() api.StopRequest { return api.StopRequest{NoShutdownDelay: o.noDelay} }

func newTaskStop(m *Meta) *command {
	var o stopFlags
	var yes bool
	return &command{
		meta: m, name: "task stop", args: "[name]", max: 1, predict: predictJobs,
		mayLoseData: true,
		jobArg:      true,
		synopsis:    "Stop a job",
		description: `
Stops all instances of a job. The job and its version history are kept, and 'cube task run' starts it again. With
-purge, the job is deleted once all its instances have stopped. The runs of a periodic or parameterized job continue
unless you use -purge. To stop one task, use job/task. That scales it to 0, until the next run.

Waits until all instances have stopped. Pressing Ctrl-C detaches without canceling the request. The exit code is 2 if
some instances did not stop in time.` + inProjectHelp +
			" Without a name, it asks before it stops the directory's job.",
		example: "$ cube task stop web",
		flags: func(f *flag.FlagSet) {
			o.declare(f)
			yesForJobVar(f, &yes)
			f.BoolVar(&o.purge, "purge", false, "Also delete the job and its history, and stop and delete its runs.")
		},
		run: func(ctx context.Context, s *session, args []string) error {
			if o.purge && o.detach {
				return errors.New("-purge cannot be combined with -detach")
			}
			cluster, err := s.cluster()
			if err != nil {
				return err
			}
			t, err := s.confirmedTarget(ctx, cluster, "stop", yes)
			if err != nil {
				return err
			}
			name, task := splitName(t.name)
			if task != "" && !isOnlyTask(ctx, cluster, name, task) {
				return stopTask(ctx, s, cluster, o, name, task)
			}
			eval, err := write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.EvaluationView, error) {
				return cluster.StopJob(ctx, name, o.request(), w)
			})
			if err != nil {
				return failed(err, "stopping %q", name)
			}
			if o.detach {
				if eval.ID == "" {
					fmt.Fprintf(s.Stderr, "Job %q is already stopped\n", name)
					return nil
				}
				fmt.Fprintln(s.Stdout, eval.ID)
				return nil
			}
			return waitForJobStop(ctx, s, cluster, o, eval.ID, name)
		},
	}
}

// isOnlyTask reports whether a task is the same as its job, as with a task block at the top of a file.
func isOnlyTask(ctx context.Context, cluster api.Cluster, job, task string) bool {
	status, _ := jobIfAny(ctx, cluster, job) // The stop reports it.
	return task == api.ShortName(job) && status != nil && len(status.Job.Tasks) == 1
}

// stopTask scales a task to 0. The next run starts it again.
func stopTask(ctx context.Context, s *session, cluster api.Cluster, o stopFlags, job, task string) error {
	name := job + "/" + task
	if o.purge || o.noDelay {
		return fmt.Errorf("-purge and -no-shutdown-delay are for a whole job: use %s instead of %s", s.hintName(job), name)
	}
	r, err := write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.Registered, error) {
		return cluster.ScaleJob(ctx, job, api.ScaleRequest{Task: task}, w)
	})
	if err != nil {
		return failed(err, "stopping %q", name)
	}
	if o.detach {
		printEvaluations(s, r)
		return nil
	}
	return waitForTaskStop(ctx, s, cluster, o, r.Jobs[0].Evaluation, job, task)
}

// waitForJobStop waits until all instances of a job have stopped, then purges the job if requested. eval is the ID of
// the stop's evaluation, or "" if the job was already stopped.
func waitForJobStop(ctx context.Context, s *session, cluster api.Cluster, o stopFlags, eval, job string) error {
	return waitForStop(ctx, s, cluster, o, eval, job, newStopCondition("", fmt.Sprintf("job %q", job)))
}

// waitForTaskStop waits until a task that was scaled to 0 has stopped.
func waitForTaskStop(ctx context.Context, s *session, cluster api.Cluster, o stopFlags, eval, job, task string) error {
	stopped := newStopCondition("", fmt.Sprintf("task %q", job+"/"+task))
	stopped.task = task
	return waitForStop(ctx, s, cluster, o, eval, job, stopped)
}

// waitForAllocationStop waits until an allocation has stopped.
func waitForAllocationStop(ctx context.Context, s *session, cluster api.Cluster, o stopFlags, eval string,
	a *api.Allocation) error {
	return waitForStop(ctx, s, cluster, o, eval, a.Job, newStopCondition(a.ID, "instance "+printable(a.Name)))
}

// waitForStop waits until the condition is met, then purges the job if requested.
func waitForStop(ctx context.Context, s *session, cluster api.Cluster, o stopFlags, eval, job string,
	c *stopCondition) error {
	ctx, stop := s.Interrupt(ctx)
	defer stop()
	m := newMonitor(s, cluster, o.timeout, o.verbose)
	if eval != "" { // There is no evaluation if the job was already stopped.
		m.screen.log(true, "Stopping "+c.name+evaluationNote(eval, o.verbose))
	}
	r := m.wait(ctx, map[string]condition{job: c}, nil)
	err := m.report(r, fmt.Sprintf("Detached. To check the job, run 'cube task status %s'", m.hintName(job)))
	if err != nil || r.detached {
		return err
	}
	if eval != "" && c.status != nil && c.status.Job.Stopped && slices.ContainsFunc(c.status.Job.Tasks, hasBackups) {
		m.screen.log(false, "Cube now makes a last backup. Before you switch off a machine, see 'cube volume list'")
	}
	if !o.purge {
		return nil
	}
	if c.status != nil && c.status.Job.Launches() {
		if err := m.stopRuns(ctx, job, o.request()); err != nil || ctx.Err() != nil {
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
func purgeJob(ctx context.Context, s *session, cluster api.Cluster, name string) error {
	_, err := write(ctx, s, func(ctx context.Context, w api.WriteMeta) (struct{}, error) {
		return struct{}{}, cluster.PurgeJob(ctx, name, w)
	})
	// If the job is not found, an earlier attempt must have succeeded and its response was lost.
	if err != nil && api.CodeOf(err) != api.CodeNotFound {
		return failed(err, "purging %q", name)
	}
	return nil
}
