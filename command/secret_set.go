package command

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"strings"

	"cube/api"
	"cube/api/brief"
)

func newSecretSet(m *Meta) *command {
	var o runFlags
	return &command{
		meta: m, name: "secret set", args: "<name>", min: 1, max: -1, predict: predictSecrets, readsInput: true,
		mayLoseData: true,
		secretArg:   true,
		synopsis:    "Create a secret or change its value",
		description: `
Reads a value of up to 64 KiB from standard input and stores it exactly as given. In a terminal, prompts for the value
without showing it.

Running jobs that use the secret get a new version, which is rolled out like any other update. If the deployment fails,
the job reverts to the previous value. Like 'cube task run', this command waits for the result and uses the same exit
codes.

A database keeps its password in its data, so change it there first. If a task with data uses the secret as a password,
the command asks for -accept-loss. The page "Secrets" in the documentation has the steps for PostgreSQL.`,
		example: `
$ cube secret set api-token
$ cube secret set shop:tls.key < tls.key`,
		flags: o.declareRotation,
		run: func(ctx context.Context, s *session, args []string) error {
			if len(args) > 1 || strings.Contains(args[0], "=") {
				return errors.New("the value cannot be passed on the command line, where other users can see it. Run 'cube secret set <name>' and enter the value, or pass it on standard input")
			}
			name, err := api.CheckSecretName(args[0])
			if err != nil {
				return err
			}
			value, err := readSecret(s, name)
			if err != nil {
				return failed(err, "setting secret %q", name)
			}
			return changeSecret(ctx, s, &o, "setting", name,
				func(ctx context.Context, c api.Cluster, w api.WriteMeta) (*api.SecretChange, error) {
					return c.SetSecret(ctx, name, value, w)
				})
		},
	}
}

func (o *runFlags) declareRotation(f *flag.FlagSet) {
	f.BoolVar(&o.detach, "detach", false, "Return immediately instead of waiting for the jobs that use the secret.")
	f.BoolVar(&o.json, "json", false, "Print the API response as JSON and return immediately.")
	timeoutVar(f, &o.timeout, ", or until a deployment has ended")
}

// changeSecret submits a change to a secret and waits for the affected jobs to roll out the new value.
func changeSecret(ctx context.Context, s *session, o *runFlags, action, name string,
	change func(context.Context, api.Cluster, api.WriteMeta) (*api.SecretChange, error)) error {
	cluster, err := s.cluster()
	if err != nil {
		return err
	}
	c, err := write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.SecretChange, error) {
		return change(ctx, cluster, w)
	})
	if err != nil {
		return failed(err, "%s secret %q", action, name)
	}
	if done, err := (&readFlags{json: o.json}).emit(s, c); done {
		return err
	}
	text := fmt.Sprintf("Stored secret %q version %d", c.Name, c.Version)
	if !c.Changed {
		text = fmt.Sprintf("Secret %q already has this value (version %d)", c.Name, c.Version)
	}
	var jobs []string
	for _, j := range c.Jobs {
		jobs = append(jobs, j.Name)
	}
	if len(c.Routes) > 0 {
		text += ". It is now the password of " + brief.List(c.Routes, 5)
	}
	if len(jobs) > 0 {
		text += ". Rolling it out to " + brief.List(jobs, 5)
	}
	s.print(printable(text) + "\n")
	s.printWarnings(c.Warnings)
	for _, job := range c.Skipped {
		fmt.Fprintf(s.Stderr, "Warning: job %q keeps the old value because its deployment is paused or has failed. Resubmit the job with 'cube task run', or resume or revert the job and set the secret again\n", job)
	}
	if o.detach || len(jobs) == 0 {
		return nil
	}
	o.secret = c.Name
	if err = waitForRun(ctx, s, cluster, o, &c.Registered); errors.Is(err, exitCode(exitNotPlaced)) {
		s.print(fmt.Sprintf("\nVersion %d is still the current value, so new jobs will use it.\n"+
			"To undo the change: cube secret revert %s\n", c.Version, printable(s.hintName(c.Name))))
	}
	return err
}
