package command

import (
	"context"
	"flag"
	"fmt"

	"cube/api"
	"cube/api/wording"
	"cube/command/cli"
	"cube/command/submit"
)

func newTaskValidate(m *cli.Meta) *cli.Command {
	var variables submit.Inputs
	var read cli.ReadFlags
	return &cli.Command{
		Meta: m, Name: "task validate", Args: "[file]", Max: 1, Predict: cli.PredictTaskFiles, Offline: true,
		ReadsInput: true,
		Namespaced: true,
		Synopsis:   "Validate a task file",
		Description: `
Validates a task file locally, without connecting to the cluster. Use - to read from standard input. With -json or -t,
prints the jobs in the file with defaults filled in.`,
		Example: "$ cube task validate web.hcl",
		Flags: func(f *flag.FlagSet) {
			variables.Declare(f)
			read.DeclareData(f)
		},
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			if err := read.Check(); err != nil {
				return err
			}
			input, err := submit.FindSource(s, args)
			if err != nil {
				return err
			}
			project, err := submit.Read(ctx, s, &variables, input)
			if err != nil {
				return err
			}
			if project.Invalid != nil {
				return cli.Failed(project.Invalid, "validating %q", input.Name())
			}
			shown := make([]*api.Job, len(project.Jobs))
			for i, j := range project.Jobs {
				for _, f := range j.Source.EnvFiles {
					if f.Missing && !f.Optional {
						return cli.Failed(fmt.Errorf("cannot read %q: no such file or directory. To use the job's current values, run 'cube task plan'", f.Path), "validating %q", input.Name())
					}
				}
				shown[i] = j.Redacted()
			}
			s.PrintWarnings(wording.FileWarnings(project.Jobs))
			if done, err := read.Emit(s, shown); done {
				return err
			}
			for _, f := range project.Submission.TaskFiles() {
				fmt.Fprintf(s.Stdout, "%s is valid\n", cli.Printable(f.FileName))
			}
			for _, j := range project.Jobs {
				instances := 0
				for _, t := range j.Tasks {
					instances += t.Count
				}
				size := cli.CountOf(instances, "instance")
				if j.Type.EveryNode() {
					size += " on every node"
				}
				fmt.Fprintf(s.Stdout, "    job %q (%s): %s, %s\n", j.Name, j.Type, cli.CountOf(len(j.Tasks), "task"),
					size)
			}
			return nil
		},
	}
}
