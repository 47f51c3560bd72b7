package command

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"cube/api"
	"cube/command/compose"
	"cube/jobspec"
	"cube/jobspec/convert"
)

// exampleFile is the file that `cube task init` creates in a directory without a Dockerfile.
const exampleFile = "web.hcl"

// projectFile is the task file that commands read by default.
const projectFile = "cube.hcl"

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

func isFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

func isDirectory(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// initProject writes the task file for a Dockerfile.
func (o *converter) initProject(ctx context.Context, dockerfile string) error {
	name, source, err := o.project.readSource(o.Stdin, sourceFile{path: dockerfile})
	if err != nil {
		return err
	}
	dir, err := o.sourceDir(name)
	if err != nil {
		return failed(plainPathError(err), "writing %q", o.out)
	}
	here, _ := os.Getwd() // Without it, the job gets a default name.
	options := convert.Options{FileName: name, Name: filepath.Base(here), ReadFile: o.project.reader(name), Dir: dir}
	result, err := convert.Dockerfile(source, options, func(image string) convert.Image {
		return inspectBaseImage(ctx, o.session, image)
	})
	if err != nil {
		return failed(err, "converting %q", name)
	}
	if err := writeNew(o.out, result.HCL); err != nil {
		return failed(err, "writing %q", o.out)
	}
	fmt.Fprintf(o.Stdout, "Created %s from %s\n", printable(o.out), name)
	for _, f := range result.Findings {
		fmt.Fprintln(o.Stderr, printable(f.String()))
	}
	jobs := jobspec.Outline(result.HCL, o.out, result.Variables)
	if err := extendIgnoreFiles(ctx, o.session, jobs); err != nil {
		return err
	}
	o.printNextSteps(jobs, o.allowFlags(result))
	return nil
}

func (o *converter) printNextSteps(jobs []*api.Job, arguments string) {
	if o.out != projectFile {
		arguments += " " + shellQuote(o.out)
	}
	step := func(what, command string) { fmt.Fprintf(o.Stdout, "%-22s cube %s\n", what, printable(command)) }
	o.print("\n")
	step("Run or update it:", "run"+arguments)
	for _, j := range jobs {
		if i := slices.IndexFunc(j.Tasks, func(t *api.Task) bool { return len(t.Routes) > 0 }); i >= 0 {
			step("Run a staging copy:", "run -namespace staging"+arguments)
			step("Run a one-off command:", "task exec -fresh "+taskPath(j.Name, j.Tasks[i].Name)+" -- <command>")
			step("Roll back:", "task revert "+j.Name)
			return
		}
	}
}

// inspectBaseImage pulls the image if necessary, as the build would. The result is empty if that fails.
func inspectBaseImage(ctx context.Context, s *session, image string) convert.Image {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	inspect := []string{"image", "inspect", "--format={{json .Config}}", "--", image}
	out, err := runDocker(ctx, s, inspect...)
	if err != nil {
		fmt.Fprintf(s.Stderr, "Pulling %s to read its ports and volumes\n", printable(image))
		_, err = runDocker(ctx, s, "pull", "--", image)
		if err == nil {
			out, err = runDocker(ctx, s, inspect...)
		}
	}
	var config v1.ImageConfig
	if err == nil {
		err = json.Unmarshal(out, &config)
	}
	if err != nil {
		fmt.Fprintf(s.Stderr, "Warning: continuing without the base image: %s\n", printable(err.Error()))
	}
	return convert.Image{Ports: sortedKeys(config.ExposedPorts), Env: config.Env, Volumes: sortedKeys(config.Volumes)}
}
