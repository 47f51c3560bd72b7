package command

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"strings"

	"cube/api"
	"cube/api/brief"
	"cube/command/cli"
	"cube/command/wait"
)

func newSecretSet(m *cli.Meta) *cli.Command {
	var o wait.RunFlags
	var batch secretBatchFlags
	return &cli.Command{
		Meta: m, Name: "secret set", Args: "[name]", Max: -1, Predict: cli.PredictSecrets, ReadsInput: true,
		MayLoseData: true,
		SecretArg:   true,
		Synopsis:    "Create a secret or change its value",
		Description: `
Reads a value of up to 64 KiB from standard input and stores it exactly as given. In a terminal, prompts for the value
without showing it. To change several secrets in one rollout, use -from-env-file or -from-file instead of a name.
Either all of them are stored, or none.

Running jobs that use the secret get a new version, which is rolled out like any other update. If the deployment fails,
the job reverts to the previous value. Like 'cube task run', this command waits for the result and uses the same exit
codes.

A database keeps its password in its data, so change it there first. If a task with data uses the secret as a password,
the command asks for -accept-loss. The page "Secrets" in the documentation has the steps for PostgreSQL.`,
		Example: `
$ cube secret set api-token
$ cube secret set shop:tls.key < tls.key
$ cube secret set -from-env-file secrets.env
$ cube secret set -from-file tls.crt=cert.pem -from-file tls.key=key.pem`,
		Flags: func(f *flag.FlagSet) {
			declareRotation(&o, f)
			batch.declare(f)
		},
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			if batch.given() == (len(args) > 0) {
				return errors.New("give either the name of one secret, or -from-env-file or -from-file for several")
			}
			if batch.given() {
				return batch.set(ctx, s, &o)
			}
			if len(args) > 1 || strings.Contains(args[0], "=") {
				return errors.New("the value cannot be passed on the command line, where other users can see it. Run 'cube secret set <name>' and enter the value, or pass it on standard input")
			}
			name, err := api.CheckSecretName(args[0])
			if err != nil {
				return err
			}
			value, err := readSecret(s, name)
			if err != nil {
				return cli.Failed(err, "setting secret %q", name)
			}
			return changeSecret(ctx, s, &o, fmt.Sprintf("setting secret %q", name),
				func(ctx context.Context, c api.Cluster, w api.WriteMeta) (*api.SecretChange, error) {
					return c.SetSecret(ctx, name, value, w)
				})
		},
	}
}

func declareRotation(o *wait.RunFlags, f *flag.FlagSet) {
	f.BoolVar(&o.Detach, "detach", false, "Return immediately instead of waiting for the jobs that use the secret.")
	f.BoolVar(&o.JSON, "json", false, "Print the API response as JSON and return immediately.")
	cli.TimeoutVar(f, &o.Timeout, ", or until a deployment has ended")
}

// changeSecret submits a change to a secret and waits for the affected jobs to roll out the new value.
func changeSecret(ctx context.Context, s *cli.Session, o *wait.RunFlags, action string,
	change func(context.Context, api.Cluster, api.WriteMeta) (*api.SecretChange, error)) error {
	cluster, err := s.Cluster()
	if err != nil {
		return err
	}
	c, err := cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.SecretChange, error) {
		return change(ctx, cluster, w)
	})
	if err != nil {
		return cli.Failed(err, "%s", action)
	}
	if done, err := (&cli.ReadFlags{JSON: o.JSON}).Emit(s, c); done {
		return err
	}
	text := storedText(api.StoredSecret{Name: c.Name, Version: c.Version, Changed: c.Changed})
	var jobs []string
	for _, j := range c.Jobs {
		jobs = append(jobs, j.Name)
	}
	password, rolling := ". It is now the password of ", ". Rolling it out to "
	for _, other := range c.Others {
		text += "\n" + storedText(other)
		password, rolling = "\nThey include the password of ", "\nRolling them out to "
	}
	if len(c.Routes) > 0 {
		text += password + brief.List(c.Routes, 5)
	}
	if len(jobs) > 0 {
		text += rolling + brief.List(jobs, 5)
	}
	for line := range strings.SplitSeq(text, "\n") {
		s.Print(cli.Printable(line) + "\n")
	}
	s.PrintWarnings(c.Warnings)
	for _, job := range c.Skipped {
		fmt.Fprintf(s.Stderr, "Warning: job %q keeps the old value because its deployment is paused or has failed. Resubmit the job with 'cube task run%s', or resume or revert the job and set the secret again\n", job, api.NamespaceFlag(api.NamespaceOf(job)))
	}
	if o.Detach || len(jobs) == 0 {
		return nil
	}
	undo := "Jobs that were not rolled back use the new values, and so will new ones. To undo the change, set the old ones together."
	if len(c.Others) == 0 {
		o.Secret = c.Name
		undo = fmt.Sprintf("Version %d is still the current value. Jobs that were not rolled back use it, and so will new ones.\n"+
			"To undo the change: cube secret revert %s", c.Version, cli.Printable(s.HintName(c.Name)))
	}
	err = wait.ForRun(ctx, s, cluster, o, &c.Registered)
	if errors.Is(err, cli.ExitCode(cli.ExitNotPlaced)) {
		s.Print("\n" + undo + "\n")
	}
	return err
}

func storedText(c api.StoredSecret) string {
	if !c.Changed {
		return fmt.Sprintf("Secret %q already has this value (version %d)", c.Name, c.Version)
	}
	return fmt.Sprintf("Stored secret %q version %d", c.Name, c.Version)
}
