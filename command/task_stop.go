package command

import (
	"context"
	"errors"
	"flag"
	"fmt"

	"cube/api"
	"cube/command/cli"
	"cube/command/submit"
	"cube/command/wait"
)

func newTaskStop(m *cli.Meta) *cli.Command {
	var o wait.StopFlags
	var yes bool
	return &cli.Command{
		Meta: m, Name: "task stop", Args: "[name]", Max: 1, Predict: cli.PredictJobs,
		MayLoseData: true,
		JobArg:      true, Scope: cli.Interrupting, DefaultsToProject: true,
		Synopsis: "Stop a job",
		Description: `
Stops all instances of a job. The job and its version history are kept, and 'cube task run' starts it again. With
-purge, the job is deleted once all its instances have stopped. The runs of a periodic or parameterized job continue
unless you use -purge. To stop one task, use job/task. That scales it to 0, until the next run.

Waits until all instances have stopped. Pressing Ctrl-C detaches without canceling the request. The exit code is 2 if
some instances did not stop in time.` + submit.InProjectHelp +
			" Without a name, it asks before it stops the directory's job.",
		Example: "$ cube task stop web",
		Flags: func(f *flag.FlagSet) {
			o.Declare(f)
			submit.YesForJobVar(f, &yes)
			f.BoolVar(&o.Purge, "purge", false, "Also delete the job and its history, and stop and delete its runs.")
		},
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			if o.Purge && o.Detach {
				return errors.New("-purge cannot be combined with -detach")
			}
			cluster, err := s.Cluster()
			if err != nil {
				return err
			}
			if err := submit.ConfirmUnnamedJob(ctx, s, cluster, "stop", args[0], yes); err != nil {
				return err
			}
			name, task := cli.SplitName(args[0])
			if task != "" && !isOnlyTask(ctx, cluster, name, task) {
				return stopTask(ctx, s, cluster, o, name, task)
			}
			scheduled, err := submit.ScheduledServices(ctx, cluster, name)
			if err != nil {
				return cli.Failed(err, "stopping %q", name)
			}
			return stopJobs(ctx, s, cluster, o, append([]string{name}, scheduled...))
		},
	}
}

// stopJobs asks for all stops before it waits for the first, so that Ctrl-C leaves none out.
func stopJobs(ctx context.Context, s *cli.Session, cluster api.Cluster, o wait.StopFlags, names []string) error {
	evaluations := make([]string, len(names))
	for i, name := range names {
		eval, err := cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.EvaluationView, error) {
			return cluster.StopJob(ctx, name, o.Request(), w)
		})
		if err != nil {
			return cli.Failed(err, "stopping %q", name)
		}
		evaluations[i] = eval.ID
	}
	for i, name := range names {
		switch {
		case !o.Detach:
			if err := wait.ForJobStop(ctx, s, cluster, o, evaluations[i], name); err != nil {
				return err
			}
		case evaluations[i] == "":
			fmt.Fprintf(s.Stderr, "Job %q is already stopped\n", name)
		default:
			fmt.Fprintln(s.Stdout, evaluations[i])
		}
	}
	return nil
}

// isOnlyTask reports whether a task is the same as its job, as with a task block at the top of a file.
func isOnlyTask(ctx context.Context, cluster api.Cluster, job, task string) bool {
	status, _ := cli.JobIfAny(ctx, cluster, job) // The request to stop the job reports any error.
	return task == api.ShortName(job) && status != nil && len(status.Job.Tasks) == 1
}

// stopTask scales a task to 0. The next run starts it again.
func stopTask(ctx context.Context, s *cli.Session, cluster api.Cluster, o wait.StopFlags, job, task string) error {
	name := job + "/" + task
	if o.Purge || o.NoDelay {
		return fmt.Errorf("-purge and -no-shutdown-delay are for a whole job: use %s instead of %s", s.HintName(job),
			name)
	}
	r, err := cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.Registered, error) {
		return cluster.ScaleJob(ctx, job, api.ScaleRequest{Task: task}, w)
	})
	if err != nil {
		return cli.Failed(err, "stopping %q", name)
	}
	if o.Detach {
		wait.PrintEvaluations(s, r)
		return nil
	}
	return wait.ForTaskStop(ctx, s, cluster, o, r.Jobs[0].Evaluation, job, task)
}
