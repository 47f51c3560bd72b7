package command

import (
	"context"
	"errors"
	"flag"
	"fmt"

	"cube/api"
	"cube/command/cli"
	"cube/command/show"
	"cube/command/submit"
	"cube/command/wait"
)

func newTaskRun(m *cli.Meta) *cli.Command {
	o := wait.RunFlags{ShowAddresses: true}
	var flags submit.Flags
	var terms submit.Terms
	var prunes bool
	return &cli.Command{
		Meta: m, Name: "task run", Args: "[file]", Max: 1, Predict: cli.PredictTaskFiles, ReadsInput: true,
		MayLoseData: true,
		Namespaced:  true,
		Synopsis:    "Run a task file or a Compose project",
		Description: `
Builds, starts and updates the jobs of a task file, and waits until they are healthy or complete. If any job is invalid,
nothing is submitted. Ctrl-C detaches, and the deployment goes on.

The default file is cube.hcl, or else the Compose project or the only .hcl file here. You can also name a Compose file,
a directory, or - for standard input.

Exit codes: 0 if everything is running, 1 if the file was rejected, 2 if some instances could not be placed or started
in time.`,
		Example: `
$ cube task run
$ cube task run -namespace staging
$ cube task run -from staging
$ cube task run -namespace review -preview 42
$ cube task run -var version=1.28 web.hcl`,
		Flags: func(f *flag.FlagSet) {
			flags.Declare(f)
			cli.AcceptPublicVar(f, &terms.AcceptPublic)
			f.BoolVar(&terms.DropRestrictions, "drop-restrictions", false, "Let the file take the password, auth or from off a route or an exposed port. Only needed for the run that does so.")
			cli.AcceptHostAccessVar(f, &terms.AcceptHostAccess)
			f.BoolVar(&prunes, "prune", false, "Stop the jobs that the directory no longer has, once the rest is healthy. Their data stays.")
			o.Declare(f)
		},
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			o.Began = s.Now()
			s.Brief = !o.Verbose
			input, err := submit.FindSource(s, args)
			if err != nil {
				return err
			}
			if prunes && (o.Detach || !input.IsTaskDirectory()) {
				return errors.New("-prune needs a directory of task files, and cannot be combined with -detach")
			}
			project, err := flags.Read(ctx, s, input)
			if err != nil {
				return err
			}
			cluster, err := s.Cluster()
			if err != nil {
				return err
			}
			terms.CheckIndex = o.Check.Index
			registered, err := project.Submit(ctx, cluster, terms)
			if err != nil {
				return err
			}
			if err := project.StopRemovedServices(ctx, cluster, &o, registered); err != nil {
				return err
			}
			if err := followRun(ctx, s, cluster, &o, registered, prunes); err != nil || o.Detach {
				return err
			}
			return project.CheckSeedsArrived(ctx, cluster)
		},
	}
}

// followRun reports on a submission, and waits for it unless -detach is set.
func followRun(ctx context.Context, s *cli.Session, cluster api.Cluster, o *wait.RunFlags, r *api.Registered,
	prunes bool) error {
	show.Preview(s, r.PreviewChanges)
	show.NewVolumes(s, r.NewVolumes)
	s.PrintWarnings(r.Warnings)
	if r.Downtime != "" {
		fmt.Fprintln(s.Stderr, cli.Printable(r.Downtime))
	}
	if !prunes {
		printOrphans(s, r.Orphans)
	}
	if o.Detach {
		wait.PrintEvaluations(s, r)
		printRerunHints(ctx, s, cluster, r)
		return nil
	}
	o.AwaitsBatch = true
	if !prunes || len(r.Orphans) == 0 {
		return wait.ForRun(ctx, s, cluster, o, r)
	}
	ctx, stop := s.Interrupt(ctx)
	defer stop()
	if err := wait.ForRun(ctx, s, cluster, o, r); err != nil || ctx.Err() != nil {
		fmt.Fprintln(s.Stderr, "Nothing was pruned")
		return err
	}
	return submit.Prune(ctx, s, cluster, o, r)
}

// printRerunHints names the unchanged batch jobs that have finished, since submitting them did not run them.
func printRerunHints(ctx context.Context, s *cli.Session, cluster api.Cluster, r *api.Registered) {
	for _, j := range r.Jobs {
		if j.Changed {
			continue
		}
		// The submission has succeeded, so a failed read only costs the hint.
		if status, _, err := cluster.Job(ctx, j.Name, api.Query{}); err == nil && status.Summary.Finished() {
			fmt.Fprintf(s.Stderr, "Job %q has finished, so nothing was run. %s\n", j.Name,
				wait.RerunHint(s.HintName(j.Name)))
		}
	}
}

func printOrphans(s *cli.Session, names []string) {
	for _, name := range names {
		fmt.Fprintf(s.Stderr, "Job %q is no longer in any file, and keeps running. To stop it, add -prune\n", name)
	}
}
