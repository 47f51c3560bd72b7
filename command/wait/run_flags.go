package wait

import (
	"context"
	"flag"
	"fmt"
	"time"

	"cube/api"
	"cube/command/cli"
)

// RunFlags holds the flags shared by commands that modify a job and wait for the result.
type RunFlags struct {
	Scale *api.ScaleRequest // see runCondition

	Detach  bool
	JSON    bool // print the API's response instead of waiting
	Verbose bool
	Timeout cli.TimeoutFlag
	Check   cli.IndexFlag
	Secret  string // the secret that is being rolled out, if any

	Began         time.Time // when the command began its work, if that was before the submission
	ShowAddresses bool      // print the jobs' URLs and names at the end
	AwaitsBatch   bool      // wait until batch jobs have ended, not only until they run
}

// Declare declares -detach, -verbose, -timeout and -check-index.
func (o *RunFlags) Declare(f *flag.FlagSet) {
	f.BoolVar(&o.Detach, "detach", false, "Print the evaluation IDs and return immediately.")
	f.BoolVar(&o.Verbose, "verbose", false, "Show every step and every instance, with full IDs and exact times.")
	cli.TimeoutVar(f, &o.Timeout, ", or until a deployment has ended")
	o.Check.Declare(f)
}

// ChangeJob submits a change for the named job and waits for the result.
func ChangeJob(ctx context.Context, s *cli.Session, o *RunFlags, action, name string,
	change func(context.Context, api.Cluster, api.WriteMeta) (*api.Registered, error)) error {
	cluster, err := s.Cluster()
	if err != nil {
		return err
	}
	registered, err := cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.Registered, error) {
		return change(ctx, cluster, w)
	})
	if err != nil {
		return cli.Failed(err, "%s %q", action, name)
	}
	s.PrintWarnings(registered.Warnings)
	switch {
	case o.JSON:
		_, err = (&cli.ReadFlags{JSON: true}).Emit(s, registered)
		return err
	case o.Detach:
		PrintEvaluations(s, registered)
		return nil
	}
	return ForRun(ctx, s, cluster, o, registered)
}

// PrintEvaluations prints the ID of each job's evaluation, which is all that -detach prints.
func PrintEvaluations(s *cli.Session, r *api.Registered) {
	for _, j := range r.Jobs {
		if j.Evaluation == "" {
			fmt.Fprintf(s.Stderr, "No changes: job %q is at version %d\n", j.Name, j.Version)
			continue
		}
		fmt.Fprintln(s.Stdout, j.Evaluation)
	}
}
