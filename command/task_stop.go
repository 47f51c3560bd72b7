package command

import (
	"context"
	"errors"
	"flag"
	"fmt"

	"cube/api"
)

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
			t, err := confirmTarget(ctx, s, cluster, "stop", yes)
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
