package command

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"cube/command/cli"
	"cube/command/compose"
	"cube/command/submit"
	"cube/jobspec"
)

// exampleFile is the file that `cube task init` creates in a directory without a Dockerfile.
const exampleFile = "web.hcl"

func newTaskInit(m *cli.Meta) *cli.Command {
	var o submit.Converter
	return &cli.Command{
		Meta: m, Name: "task init", Args: "[file]", Max: 1, Offline: true,
		Synopsis: "Create a task file for this directory",
		Description: `
Creates cube.hcl from the Dockerfile in this directory, and adds .env to .dockerignore. If there is none, creates an
example named web.hcl. Does not overwrite an existing task file. A Compose project needs no task file, so there it only
writes one that you name.`,
		Example: `
$ cube task init
$ cube run`,
		Flags: o.Files.Declare,
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			o.Session = s
			if len(args) == 1 {
				o.Out = args[0]
			}
			dockerfiles := slices.DeleteFunc([]string{"Dockerfile", "dockerfile", "Containerfile"},
				func(name string) bool { return !cli.IsFile(name) })
			if name := compose.Find("."); name != "" && o.Out == "" {
				fmt.Fprintf(s.Stdout, "Cube reads %s, so you need no task file. To run the project: cube run\n", name)
				if len(dockerfiles) > 0 {
					fmt.Fprintf(s.Stdout, "To run only the %s instead: cube task init %s\n", dockerfiles[0],
						submit.DefaultFile)
				}
				return nil
			}
			if len(dockerfiles) > 0 {
				o.Out = cmp.Or(o.Out, submit.DefaultFile)
				return o.ConvertDockerfile(ctx, dockerfiles[0])
			}
			path := cmp.Or(o.Out, exampleFile)
			if err := cli.WriteNew(path, jobspec.Sample()); err != nil {
				return cli.Failed(err, "writing %q", path)
			}
			fmt.Fprintf(s.Stdout, "Created %s. To run it: cube task run %s\n", cli.Printable(path), cli.Printable(path))
			return nil
		},
	}
}
