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
	var batch secretBatchFlags
	return &command{
		meta: m, name: "secret set", args: "[name]", max: -1, predict: predictSecrets, readsInput: true,
		mayLoseData: true,
		secretArg:   true,
		synopsis:    "Create a secret or change its value",
		description: `
Reads a value of up to 64 KiB from standard input and stores it exactly as given. In a terminal, prompts for the value
without showing it. To change several secrets in one rollout, use -from-env-file or -from-file instead of a name.
Either all of them are stored, or none.

Running jobs that use the secret get a new version, which is rolled out like any other update. If the deployment fails,
the job reverts to the previous value. Like 'cube task run', this command waits for the result and uses the same exit
codes.

A database keeps its password in its data, so change it there first. If a task with data uses the secret as a password,
the command asks for -accept-loss. The page "Secrets" in the documentation has the steps for PostgreSQL.`,
		example: `
$ cube secret set api-token
$ cube secret set shop:tls.key < tls.key
$ cube secret set -from-env-file secrets.env
$ cube secret set -from-file tls.crt=cert.pem -from-file tls.key=key.pem`,
		flags: func(f *flag.FlagSet) {
			declareRotation(&o, f)
			batch.declare(f)
		},
		run: func(ctx context.Context, s *session, args []string) error {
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
				return failed(err, "setting secret %q", name)
			}
			return changeSecret(ctx, s, &o, fmt.Sprintf("setting secret %q", name),
				func(ctx context.Context, c api.Cluster, w api.WriteMeta) (*api.SecretChange, error) {
					return c.SetSecret(ctx, name, value, w)
				})
		},
	}
}

func declareRotation(o *runFlags, f *flag.FlagSet) {
	f.BoolVar(&o.detach, "detach", false, "Return immediately instead of waiting for the jobs that use the secret.")
	f.BoolVar(&o.json, "json", false, "Print the API response as JSON and return immediately.")
	timeoutVar(f, &o.timeout, ", or until a deployment has ended")
}

// changeSecret submits a change to a secret and waits for the affected jobs to roll out the new value.
func changeSecret(ctx context.Context, s *session, o *runFlags, action string,
	change func(context.Context, api.Cluster, api.WriteMeta) (*api.SecretChange, error)) error {
	cluster, err := s.cluster()
	if err != nil {
		return err
	}
	c, err := write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*api.SecretChange, error) {
		return change(ctx, cluster, w)
	})
	if err != nil {
		return failed(err, "%s", action)
	}
	if done, err := (&readFlags{json: o.json}).emit(s, c); done {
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
		s.print(printable(line) + "\n")
	}
	s.printWarnings(c.Warnings)
	for _, job := range c.Skipped {
		fmt.Fprintf(s.Stderr, "Warning: job %q keeps the old value because its deployment is paused or has failed. Resubmit the job with 'cube task run%s', or resume or revert the job and set the secret again\n", job, api.NamespaceFlag(api.NamespaceOf(job)))
	}
	if o.detach || len(jobs) == 0 {
		return nil
	}
	undo := "New jobs will still use the new values. To undo the change, set the old ones together."
	if len(c.Others) == 0 {
		o.secret = c.Name
		undo = fmt.Sprintf("Version %d is still the current value, so new jobs will use it.\n"+
			"To undo the change: cube secret revert %s", c.Version, printable(s.hintName(c.Name)))
	}
	err = waitForRun(ctx, s, cluster, o, &c.Registered)
	if errors.Is(err, exitCode(exitNotPlaced)) {
		s.print("\n" + undo + "\n")
	}
	return err
}

func storedText(c api.StoredSecret) string {
	if !c.Changed {
		return fmt.Sprintf("Secret %q already has this value (version %d)", c.Name, c.Version)
	}
	return fmt.Sprintf("Stored secret %q version %d", c.Name, c.Version)
}
