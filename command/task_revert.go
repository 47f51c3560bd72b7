package command

import (
	"context"
	"flag"
	"fmt"
	"slices"

	"cube/api"
	"cube/command/cli"
	"cube/command/show"
	"cube/command/wait"
)

func newTaskRevert(m *cli.Meta) *cli.Command {
	var o wait.RunFlags
	var request api.RevertRequest
	var dryRun bool
	return &cli.Command{
		Meta: m, Name: "task revert", Args: "<name> [version]", Min: 1, Max: 2, Predict: cli.PredictJobs,
		MayLoseData: true,
		JobArg:      true, Scope: cli.ChangesJob,
		Synopsis: "Revert a job to an earlier version",
		Description: `
Undoes a run: the job goes back to an earlier version, together with the other jobs that were changed with it. A job
that has changed again since, or that the run created, stays and is named. The command first prints what it changes.

The default is the latest stable version that differs from the current one. A version is stable if its deployment
succeeded. To choose another, give its number, a tag or 'previous'. You must do so if the job has just gone back by
itself. 'cube task history' lists all versions. Reverting a stopped job also starts it. Data never goes back, so a
database only gets an earlier image with your consent. Routes keep their password and other restrictions.

Like 'cube task run', this command waits for the result and uses the same exit codes.`,
		Example: `
$ cube task revert web
$ cube task revert -dry-run web 3
$ cube task revert -alone web`,
		Flags: func(f *flag.FlagSet) {
			f.BoolVar(&request.Alone, "alone", false, "Leave the other jobs of the run as they are.")
			f.BoolVar(&request.KeepDatabases, "keep-databases", false, "Leave the databases as they are that have worked with a newer image, and revert the rest.")
			f.BoolVar(&request.DropRestrictions, "drop-restrictions", false, "Also take back the password, auth, from and rate_limit of the routes, even if that opens them.")
			f.BoolVar(&dryRun, "dry-run", false, "Only print what would change.")
			cli.AcceptPublicVar(f, &request.AcceptPublic)
			cli.AcceptHostAccessVar(f, &request.AcceptHostAccess)
			o.Declare(f)
		},
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			if len(args) == 2 {
				request.To = args[1]
			}
			cluster, err := s.Cluster()
			if err != nil {
				return err
			}
			request.CheckIndex = o.Check.Index
			plan, err := cli.Retry(ctx, s, cli.ShouldRetryWrite, func() (*api.RevertPlan, error) {
				return cluster.PlanRevert(ctx, args[0], request)
			})
			if err != nil {
				return cli.Failed(err, "reverting %q", args[0])
			}
			if dryRun {
				printRevertPlan(s, plan)
				for _, j := range plan.Jobs {
					show.Losses(s, j.Losses)
				}
				return nil
			}
			return revert(ctx, s, &o, request, plan)
		},
	}
}

// revert prints a plan, and carries it out.
func revert(ctx context.Context, s *cli.Session, o *wait.RunFlags, request api.RevertRequest,
	plan *api.RevertPlan) error {
	stdout := s.Stdout
	if o.Detach { // Scripts read the evaluations from standard output.
		s.Stdout = s.Stderr
	}
	printRevertPlan(s, plan)
	s.Stdout = stdout
	name := plan.Jobs[0].Name
	// Revert to the version that was printed. A CheckIndex would ensure that too, but it fails whenever the autoscaler
	// changes the job.
	if request.To == "" {
		request.To = fmt.Sprint(plan.Jobs[0].To)
	}
	printed := func(w api.Problem) bool {
		return slices.ContainsFunc(plan.Warnings, func(o api.Problem) bool { return o.Summary == w.Summary })
	}
	return wait.ChangeJob(ctx, s, o, "reverting", name,
		func(ctx context.Context, c api.Cluster, w api.WriteMeta) (*api.Registered, error) {
			r, err := c.RevertJob(ctx, name, request, w)
			if err == nil {
				r.Warnings = slices.DeleteFunc(r.Warnings, printed)
			}
			return r, err
		})
}

func printRevertPlan(s *cli.Session, plan *api.RevertPlan) {
	for _, j := range plan.Jobs {
		note := fmt.Sprintf("from version %d back to %d", j.From, j.To)
		if j.Commit != nil {
			note += fmt.Sprintf(", commit %.7s %s", j.Commit.Hash, j.Commit.Subject)
		}
		if j.Diff.Kind == api.DiffNone {
			note = fmt.Sprintf("no changes to version %d", j.From)
		}
		if j.Starts {
			note += "; starts the stopped job"
		}
		show.Diff(s, j.Diff, 0, " ("+cli.Printable(note)+")")
	}
	s.PrintWarnings(plan.Warnings)
	if plan.Downtime != "" {
		fmt.Fprintln(s.Stderr, cli.Printable(plan.Downtime))
	}
}
