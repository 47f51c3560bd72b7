package command

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"cube/command/compose"
	"cube/jobspec"
)

// exampleFile is the file that `cube task init` creates in a directory without a Dockerfile.
const exampleFile = "web.hcl"

func newTaskInit(m *Meta) *command {
	var o converter
	return &command{
		meta: m, name: "task init", args: "[file]", max: 1, offline: true,
		synopsis: "Create a task file for this directory",
		description: `
Creates cube.hcl from the Dockerfile in this directory, and adds .env to .dockerignore. If there is none, creates an
example named web.hcl. Does not overwrite an existing task file. A Compose project needs no task file, so there it only
writes one that you name.`,
		example: `
$ cube task init
$ cube run`,
		flags: o.project.declare,
		run: func(ctx context.Context, s *session, args []string) error {
			o.session = s
			if len(args) == 1 {
				o.out = args[0]
			}
			dockerfiles := slices.DeleteFunc([]string{"Dockerfile", "dockerfile", "Containerfile"},
				func(name string) bool { return !isFile(name) })
			if name := compose.Find("."); name != "" && o.out == "" {
				fmt.Fprintf(s.Stdout, "Cube reads %s, so you need no task file. To run the project: cube run\n", name)
				if len(dockerfiles) > 0 {
					fmt.Fprintf(s.Stdout, "To run only the %s instead: cube task init %s\n", dockerfiles[0], projectFile)
				}
				return nil
			}
			if len(dockerfiles) > 0 {
				o.out = cmp.Or(o.out, projectFile)
				return o.initProject(ctx, dockerfiles[0])
			}
			path := cmp.Or(o.out, exampleFile)
			if err := writeNew(path, jobspec.Sample()); err != nil {
				return failed(err, "writing %q", path)
			}
			fmt.Fprintf(s.Stdout, "Created %s. To run it: cube task run %s\n", printable(path), printable(path))
			return nil
		},
	}
}
