package command

import (
	"context"
	"flag"
	"fmt"

	"cube/api"
)

func newTaskRun(m *Meta) *command {
	o := runFlags{showAddresses: true, variables: variableFlags{forCluster: true}}
	var pull bool
	var acceptPublic []string
	return &command{
		meta: m, name: "task run", args: "[file]", max: 1, predict: predictTaskFiles, readsInput: true,
		mayLoseData: true,
		namespaced:  true,
		synopsis:    "Run a task file or a Compose project",
		description: `
Submits a task file: starts new jobs and updates existing ones. Use - to read from standard input. If any job in the
file is invalid, nothing is submitted. An unchanged file only starts the services that have ended. To run a finished
batch job again, use 'cube task restart'.

The default is cube.hcl, or else the Compose project or the only .hcl file in this directory. You can also name a
Compose project's directory, or one Compose file.

If a task has a build block, its image is first built with Docker on this computer and uploaded to the cluster.
A tag that has moved in its registry counts as a change, except for tasks that have data. These wait for -pull.

Waits until all instances are healthy, as defined by their checks and min_healthy_time. For a batch job, waits until
it is complete or has failed. If you press Ctrl-C, the command detaches and the job keeps running.

Exit codes: 0 if everything is running, 1 if the file was rejected, 2 if some instances could not be placed or started
in time. In that case, the command prints the reasons and the last log lines of failing instances.`,
		example: `
$ cube task run
$ cube task run -namespace staging
$ cube task run -var version=1.28 web.hcl`,
		flags: func(f *flag.FlagSet) {
			o.variables.declare(f)
			pullVar(f, &pull)
			acceptPublicVar(f, &acceptPublic)
			o.declareFollow(f)
		},
		run: func(ctx context.Context, s *session, args []string) error {
			input, err := taskFileArgument(args)
			if err != nil {
				return err
			}
			submission, err := o.variables.submission(ctx, s, input)
			if err != nil {
				return err
			}
			cluster, err := s.cluster()
			if err != nil {
				return err
			}
			if err := s.compose.checkJobs(ctx, cluster, submission.Namespace); err != nil {
				return err
			}
			if err := s.compose.checkData(ctx, s, cluster, submission); err != nil {
				return failed(err, "running %q", input.name())
			}
			submission.Commit = currentCommit(ctx, s, input.name())
			if err := buildAndPush(ctx, s, cluster, &submission, &o.variables.project, input.name()); err != nil {
				return err
			}
			submission.Pull = pullPolicy(pull)
			submission.CheckIndex = o.check.index
			submission.AcceptPublic = acceptPublic
			if err := s.compose.checkKept(ctx, cluster, submission); err != nil {
				return failed(err, "running %q", input.name())
			}
			registered, err := write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.Registered, error) {
				return cluster.RegisterJobs(ctx, submission, w)
			})
			if err != nil {
				return failed(err, "running %q", input.name())
			}
			printNewVolumes(s, registered.NewVolumes)
			s.printWarnings(registered.Warnings)
			if o.detach {
				printEvaluations(s, registered)
				printRerunHints(ctx, s, cluster, registered)
				return nil
			}
			o.awaitsBatch = true
			return waitForRun(ctx, s, cluster, &o, registered)
		},
	}
}

// printRerunHints names the unchanged batch jobs that have finished, since submitting them did not run them.
func printRerunHints(ctx context.Context, s *session, cluster api.Cluster, r *api.Registered) {
	for _, j := range r.Jobs {
		if j.Changed {
			continue
		}
		// The submission has succeeded, so a failed read only costs the hint.
		if status, _, err := cluster.Job(ctx, j.Name, api.Query{}); err == nil && status.Summary.Finished() {
			fmt.Fprintf(s.Stderr, "Job %q has finished, so nothing was run. %s\n", j.Name,
				rerunHint(s.hintName(j.Name)))
		}
	}
}

func pullVar(f *flag.FlagSet, pull *bool) {
	f.BoolVar(pull, "pull", false, "Follow moved image tags even for tasks that have data, such as databases. Fail if a registry doesn't answer.")
}

func pullPolicy(pull bool) api.PullPolicy {
	if pull {
		return api.PullAll
	}
	return api.PullDefault
}
