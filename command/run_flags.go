package command

import (
	"context"
	"flag"
	"fmt"

	"cube/api"
)

// runFlags holds the flags shared by commands that modify a job and wait for the result.
type runFlags struct {
	scale *api.ScaleRequest // see runCondition

	detach  bool
	json    bool // print the API's response instead of waiting
	verbose bool
	timeout timeoutFlag
	check   indexFlag
	secret  string // the secret that is being rolled out, if any

	showAddresses bool // print the jobs' URLs and names at the end
	awaitsBatch   bool // wait until batch jobs have ended, not only until they run
}

func (o *runFlags) declareFollow(f *flag.FlagSet) {
	f.BoolVar(&o.detach, "detach", false, "Print the evaluation IDs and return immediately.")
	f.BoolVar(&o.verbose, "verbose", false, "Show full IDs and exact times.")
	timeoutVar(f, &o.timeout, ", or until a deployment has ended")
	o.check.declareCheck(f)
}

// changeJob submits a change for the named job and waits for the result.
func changeJob(ctx context.Context, s *session, o *runFlags, action, name string,
	change func(context.Context, api.Cluster, api.WriteMeta) (*api.Registered, error)) error {
	cluster, err := s.cluster()
	if err != nil {
		return err
	}
	registered, err := write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.Registered, error) {
		return change(ctx, cluster, w)
	})
	if err != nil {
		return failed(err, "%s %q", action, name)
	}
	s.printWarnings(registered.Warnings)
	switch {
	case o.json:
		_, err = (&readFlags{json: true}).emit(s, registered)
		return err
	case o.detach:
		printEvaluations(s, registered)
		return nil
	}
	return waitForRun(ctx, s, cluster, o, registered)
}

func printEvaluations(s *session, r *api.Registered) {
	for _, j := range r.Jobs {
		if j.Evaluation == "" {
			fmt.Fprintf(s.Stderr, "No changes: job %q is at version %d\n", j.Name, j.Version)
			continue
		}
		fmt.Fprintln(s.Stdout, j.Evaluation)
	}
}
