package command

import (
	"context"
	"errors"
	"flag"

	"cube/api/logmerge"
)

func newTaskLogs(m *Meta) *command {
	var o logFlags
	var instance int
	var release bool
	var allocation string
	return &command{
		meta: m, name: "task logs", args: "[name]", max: 1, predict: predictJobs,
		jobArg:   true,
		synopsis: "Show a task's logs",
		description: `
Shows logs from all instances of a job or a single task (job/task). Each line is prefixed with the instance name, and
the lines are sorted by time. The logs include the last 256 KiB from before each restart. With -since, they also
include instances that have been replaced. For a periodic or parameterized job, shows the latest run.

With -f, the command follows the logs until the job ends. It picks up new instances and reconnects if a server or an
agent fails. If an instance's logs cannot be read, the command prints an error and continues with the other instances.
In that case it exits with 1, unless -f is set.`,
		example: `
$ cube task logs web -f -tail 20
$ cube task logs web -since 10m -stderr
$ cube task logs web -part proxy
$ cube task logs -alloc 3afe8858`,
		flags: func(f *flag.FlagSet) {
			o.declare(f)
			f.BoolVar(&release, "release", false, "Show the latest run of the release step.")
			f.StringVar(&allocation, "alloc", "", "Instead of a job, show the instance with this `ID` or ID prefix, even if it has been replaced. Its lines have no prefix.")
			instance = -1
			f.Var((*slotFlag)(&instance), "instance", "Show only the instance with this `number`.")
		},
		run: func(ctx context.Context, s *session, args []string) error {
			switch {
			case allocation == "" && len(args) == 0:
				return errors.New("missing argument: this command requires <name> or -alloc")
			case allocation != "" && (len(args) > 0 || release || instance >= 0):
				return errors.New("-alloc cannot be combined with a name, -instance or -release")
			}
			request, err := o.request(s.Now())
			if err != nil {
				return err
			}
			cluster, err := s.cluster()
			if err != nil {
				return err
			}
			if allocation != "" {
				return allocationLogs(ctx, s, cluster, allocation, request)
			}
			job, task := splitName(args[0])
			if release {
				if job, err = latestRelease(ctx, cluster, job, task); err != nil {
					return failed(err, "reading logs for %q", args[0])
				}
			}
			reader, err := logmerge.Open(ctx, cluster, logmerge.Request{LogRequest: request, Job: job, Task: task,
				Instance: instance, RetryOutages: true, HintName: s.hintName, Now: s.Now})
			if err == nil {
				out := &logPrinter{session: s, job: job, follow: request.Follow, escape: s.isTerminal(),
					timestamps: o.timestamps, prefixes: map[string]string{}}
				out.alignNames(reader.Instances())
				err = reader.Run(ctx, out)
			}
			switch {
			case err == nil || ctx.Err() != nil: // Ctrl-C is the normal way to stop following
				return nil
			case errors.Is(err, logmerge.ErrIncomplete):
				return exitCode(exitError)
			}
			return failed(err, "reading logs for %q", args[0])
		},
	}
}
