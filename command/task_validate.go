package command

import (
	"context"
	"flag"
	"fmt"

	"cube/api"
	"cube/api/wording"
	"cube/jobspec"
)

func newTaskValidate(m *Meta) *command {
	var variables variableFlags
	var read readFlags
	return &command{
		meta: m, name: "task validate", args: "[file]", max: 1, predict: predictTaskFiles, offline: true,
		readsInput: true,
		namespaced: true,
		synopsis:   "Validate a task file",
		description: `
Validates a task file locally, without connecting to the cluster. Use - to read from standard input. With -json or -t,
prints the jobs in the file with defaults filled in.`,
		example: "$ cube task validate web.hcl",
		flags: func(f *flag.FlagSet) {
			variables.declare(f)
			read.declareData(f)
		},
		run: func(ctx context.Context, s *session, args []string) error {
			if err := read.check(); err != nil {
				return err
			}
			input, err := taskFileArgument(s, args)
			if err != nil {
				return err
			}
			project, err := Read(ctx, s, &variables, input)
			if err != nil {
				return err
			}
			file, err := jobspec.ParseSubmission(project.Submission)
			if err != nil {
				return failed(err, "validating %q", input.name())
			}
			shown := make([]*api.Job, len(file.Jobs))
			for i, j := range file.Jobs {
				for _, f := range j.Source.EnvFiles {
					if f.Missing && !f.Optional {
						return failed(fmt.Errorf("cannot read %q: no such file or directory. To use the job's current values, run 'cube task plan'", f.Path), "validating %q", input.name())
					}
				}
				shown[i] = j.Redacted()
			}
			s.printWarnings(wording.FileWarnings(file.Jobs))
			if done, err := read.emit(s, shown); done {
				return err
			}
			for _, f := range project.Submission.TaskFiles() {
				fmt.Fprintf(s.Stdout, "%s is valid\n", printable(f.FileName))
			}
			for _, j := range file.Jobs {
				instances := 0
				for _, t := range j.Tasks {
					instances += t.Count
				}
				size := countOf(instances, "instance")
				if j.Type.EveryNode() {
					size += " on every node"
				}
				fmt.Fprintf(s.Stdout, "    job %q (%s): %s, %s\n", j.Name, j.Type, countOf(len(j.Tasks), "task"), size)
			}
			return nil
		},
	}
}
