package command

import (
	"context"
	"fmt"

	"cube/jobspec"
)

// exampleFile is the name of the file that `cube task init` creates by default.
const exampleFile = "web.hcl"

func newTaskInit(m *Meta) *command {
	return &command{
		meta: m, name: "task init", args: "[file]", max: 1, offline: true,
		synopsis: "Create an example task file",
		description: `
Creates an example task file, named web.hcl by default. Does not overwrite existing files.`,
		example: `
$ cube task init
$ cube task run web.hcl`,
		run: func(_ context.Context, s *session, args []string) error {
			path := exampleFile
			if len(args) == 1 {
				path = args[0]
			}
			if err := writeNew(path, jobspec.Sample()); err != nil {
				return failed(err, "writing %q", path)
			}
			fmt.Fprintf(s.Stdout, "Created %s. To run it: cube task run %s\n", printable(path), printable(path))
			return nil
		},
	}
}
