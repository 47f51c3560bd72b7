package command

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"cube/api"
	"cube/command/project"
	"cube/jobspec"
	"cube/jobspec/convert"
)

// converter writes a task file for a Compose project, a Nomad job or a Dockerfile.
type converter struct {
	*session
	variableFlags
	from    string // formatCompose or formatNomad; "" to go by the file's extension
	out     string // the file to write; "" for none
	force   bool   // overwrite that file
	coreMHz int    // the speed of a core, for Nomad's CPU values
}

// convert converts the Compose project or Nomad job at path, and writes the task file if there is a name for it.
func (o *converter) convert(ctx context.Context, path string) (*convert.Result, error) {
	result, err := o.read(ctx, namedFile(path))
	if err != nil {
		return nil, err
	}
	if o.out != "" {
		if err := o.write(namedFile(path).name(), result.HCL); err != nil {
			return nil, failed(err, "writing %q", o.out)
		}
	}
	return result, nil
}

// allowFlags returns the -allow-read flags that the new task file needs, with a leading space.
func (o *converter) allowFlags(result *convert.Result) string {
	files := projectFiles{allowed: slices.Concat(o.project.allowed, result.Outside)}
	return files.repeatFlags()
}

// sourceDir returns the path from the task file's directory to the source's. Without -o, it assumes that they are the
// same.
func (o *converter) sourceDir(fileName string) (string, error) {
	if o.out == "" {
		return "", nil
	}
	from, err := project.RealPath(filepath.Dir(o.out))
	if err != nil {
		return "", err
	}
	to, err := project.RealPath(filepath.Dir(fileName))
	if err != nil {
		return "", err
	}
	dir, err := filepath.Rel(from, to)
	return filepath.ToSlash(dir), err
}

func (o *converter) read(ctx context.Context, file sourceFile) (*convert.Result, error) {
	kind := cmp.Or(o.from, fileFormat(file.path))
	switch {
	case kind == formatCompose, kind == "" && isDirectory(file.path):
		return o.readCompose(ctx, file)
	case kind == "":
		return nil, failed(errors.New("unknown file type. Use -from compose or -from nomad"), "converting %q", file.path)
	case kind != formatNomad:
		return nil, fmt.Errorf("invalid -from %.40q: must be compose or nomad", kind)
	case len(o.values)+len(o.files)+len(o.profiles) > 0:
		return nil, errors.New("-var, -var-file and -profile are for Compose projects: a Nomad job keeps its variables")
	}
	name, source, err := o.project.readSource(o.Stdin, file)
	if err != nil {
		return nil, err
	}
	dir, err := o.sourceDir(name)
	if err != nil {
		return nil, failed(plainPathError(err), "writing %q", o.out)
	}
	result, err := convert.Nomad(source, convert.Options{FileName: name, CoreMHz: o.coreMHz, Dir: dir})
	if err != nil {
		return nil, failed(err, "converting %q", file.path)
	}
	return result, nil
}

func (o *converter) readCompose(ctx context.Context, file sourceFile) (*convert.Result, error) {
	p, err := o.loadCompose(ctx, o.session, file)
	if err != nil {
		return nil, err
	}
	dir, err := o.sourceDir(p.MainFile)
	if err != nil {
		return nil, failed(plainPathError(err), "writing %q", o.out)
	}
	job, err := convert.Compose(&p.Project, convert.Options{FileName: p.MainFile, Dir: dir})
	if err != nil {
		return nil, failed(err, "converting %q", p.MainFile)
	}
	for _, name := range job.Unset {
		job.Findings = append(job.Findings, convert.Finding{File: p.MainFile, Line: 1, What: "variable " + name,
			Why: "the task file cannot read its value from an env file", Instead: "set " + variablePrefix + name})
	}
	if len(job.Volumes) > 0 {
		job.Findings = append(job.Findings, convert.Finding{File: p.MainFile, Line: 1, What: "volumes",
			Why:     "a task file doesn't look for the data that Compose has left in Docker",
			Instead: "if there is any, first run 'cube run " + shellQuote(file.path) + "'"})
	}
	return &job.Result, nil
}

// Valid values for -from.
const (
	formatCompose = "compose"
	formatNomad   = "nomad"
)

// fileFormat detects the input format from the file extension. It returns "" if the extension is unknown.
func fileFormat(path string) string {
	switch strings.ToLower(filepath.Ext(path)) {
	case ".yml", ".yaml":
		return formatCompose
	case ".hcl", ".nomad":
		return formatNomad
	}
	return ""
}

// write writes the task file. Overwriting an existing file requires -force. The source file is never overwritten.
func (o *converter) write(source string, contents []byte) error {
	if !o.force {
		return writeNew(o.out, contents)
	}
	out, err := os.Stat(o.out)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return writeNew(o.out, contents)
	case err != nil:
		return plainPathError(err)
	}
	if in, err := os.Stat(source); err == nil && os.SameFile(in, out) {
		return errors.New("the output file must be different from the input file")
	}
	if err := project.CheckNamed(o.out); err != nil {
		return err
	}
	return replaceFile(o.out, contents)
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
