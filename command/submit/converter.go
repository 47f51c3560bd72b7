package submit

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
	"cube/command/cli"
	"cube/command/project"
	"cube/jobspec"
	"cube/jobspec/convert"
)

// Converter writes a task file for a Compose project, a Nomad job or a Dockerfile.
type Converter struct {
	*cli.Session
	Inputs
	From    string // formatCompose or formatNomad; "" to go by the file's extension
	Out     string // the file to write; "" for none
	Force   bool   // overwrite that file
	CoreMHz int    // the speed of a core, for Nomad's CPU values
}

// Convert converts the Compose project or Nomad job at path, and writes the task file if there is a name for it.
func (o *Converter) Convert(ctx context.Context, path string) (*convert.Result, error) {
	result, err := o.read(ctx, NamedSource(path))
	if err != nil {
		return nil, err
	}
	if o.Out != "" {
		if err := o.write(NamedSource(path).Name(), result.HCL); err != nil {
			return nil, cli.Failed(err, "writing %q", o.Out)
		}
	}
	return result, nil
}

// AllowFlags returns the -allow-read flags that the new task file needs, with a leading space.
func (o *Converter) AllowFlags(result *convert.Result) string {
	files := Files{allowed: slices.Concat(o.Files.allowed, result.Outside)}
	return files.repeatFlags()
}

// sourceDir returns the path from the task file's directory to the source's. Without -o, it assumes that they are the
// same.
func (o *Converter) sourceDir(fileName string) (string, error) {
	if o.Out == "" {
		return "", nil
	}
	from, err := project.RealPath(filepath.Dir(o.Out))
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

func (o *Converter) read(ctx context.Context, file Source) (*convert.Result, error) {
	kind := cmp.Or(o.From, fileFormat(file.Path))
	switch {
	case kind == formatCompose, kind == "" && cli.IsDirectory(file.Path):
		return o.readCompose(ctx, file)
	case kind == "":
		return nil,
			cli.Failed(errors.New("unknown file type. Use -from compose or -from nomad"), "converting %q", file.Path)
	case kind != formatNomad:
		return nil, fmt.Errorf("invalid -from %.40q: must be compose or nomad", kind)
	case len(o.values)+len(o.varFiles)+len(o.envFiles)+len(o.profiles) > 0:
		return nil, errors.New("-var, -var-file, -env-file and -profile are for Compose projects: a Nomad job keeps its variables")
	}
	name, source, err := o.Files.readSource(o.Stdin, file)
	if err != nil {
		return nil, err
	}
	dir, err := o.sourceDir(name)
	if err != nil {
		return nil, cli.Failed(cli.PlainPathError(err), "writing %q", o.Out)
	}
	result, err := convert.Nomad(source, convert.Options{FileName: name, CoreMHz: o.CoreMHz, Dir: dir})
	if err != nil {
		return nil, cli.Failed(err, "converting %q", file.Path)
	}
	return result, nil
}

func (o *Converter) readCompose(ctx context.Context, file Source) (*convert.Result, error) {
	o.keepVariables = true
	p, err := o.loadCompose(ctx, o.Session, file)
	if err != nil {
		return nil, err
	}
	dir, err := o.sourceDir(p.MainFile)
	if err != nil {
		return nil, cli.Failed(cli.PlainPathError(err), "writing %q", o.Out)
	}
	job, err := convert.Compose(&p.Project, convert.Options{FileName: p.MainFile, Dir: dir})
	if err != nil {
		return nil, cli.Failed(err, "converting %q", p.MainFile)
	}
	for _, task := range p.Restarts(ctx) {
		job.Findings = append(job.Findings, convert.Finding{File: p.MainFile, Line: 1, What: "task " + task,
			Why: "if Cube already runs the project, the first run of the task file restarts it"})
	}
	for _, task := range cli.SortedKeys(job.Bases) {
		for _, base := range slices.Compact(job.Bases[task]) {
			job.Findings = append(job.Findings, convert.Finding{File: p.MainFile, Line: 1, What: "build of " + task,
				Why:     "a task file doesn't give it the image " + base.Name + " that " + base.Task + " builds",
				Instead: "make them stages of one Dockerfile, and set target"})
		}
	}
	if len(job.Volumes) > 0 {
		job.Findings = append(job.Findings, convert.Finding{File: p.MainFile, Line: 1, What: "volumes",
			Why:     "a task file doesn't look for the data that Compose has left in Docker",
			Instead: "unless Cube already runs the project, first run 'cube run " + cli.ShellQuote(file.Path) + "'"})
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
func (o *Converter) write(source string, contents []byte) error {
	if !o.Force {
		return cli.WriteNew(o.Out, contents)
	}
	out, err := os.Stat(o.Out)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return cli.WriteNew(o.Out, contents)
	case err != nil:
		return cli.PlainPathError(err)
	}
	if in, err := os.Stat(source); err == nil && os.SameFile(in, out) {
		return errors.New("the output file must be different from the input file")
	}
	if err := project.CheckNamed(o.Out); err != nil {
		return err
	}
	return cli.ReplaceFile(o.Out, contents)
}

// ConvertDockerfile writes the task file for a Dockerfile.
func (o *Converter) ConvertDockerfile(ctx context.Context, dockerfile string) error {
	name, source, err := o.Files.readSource(o.Stdin, Source{Path: dockerfile})
	if err != nil {
		return err
	}
	dir, err := o.sourceDir(name)
	if err != nil {
		return cli.Failed(cli.PlainPathError(err), "writing %q", o.Out)
	}
	here, _ := os.Getwd() // Without it, the job gets a default name.
	options := convert.Options{FileName: name, Name: filepath.Base(here), ReadFile: o.Files.reader(name), Dir: dir}
	result, err := convert.Dockerfile(source, options, func(image string) convert.Image {
		return inspectBaseImage(ctx, o.Session, image)
	})
	if err != nil {
		return cli.Failed(err, "converting %q", name)
	}
	if err := cli.WriteNew(o.Out, result.HCL); err != nil {
		return cli.Failed(err, "writing %q", o.Out)
	}
	fmt.Fprintf(o.Stdout, "Created %s from %s\n", cli.Printable(o.Out), name)
	for _, f := range result.Findings {
		fmt.Fprintln(o.Stderr, cli.Printable(f.String()))
	}
	jobs := jobspec.Outline(result.HCL, o.Out, result.Variables)
	if err := extendIgnoreFiles(ctx, o.Session, jobs); err != nil {
		return err
	}
	o.printNextSteps(jobs, result)
	return nil
}

func (o *Converter) printNextSteps(jobs []*api.Job, result *convert.Result) {
	arguments := o.AllowFlags(result)
	if o.Out != DefaultFile {
		arguments += " " + cli.ShellQuote(o.Out)
	}
	step := func(what, command string) { fmt.Fprintf(o.Stdout, "%-22s cube %s\n", what, cli.Printable(command)) }
	o.Print("\n")
	if result.Password != "" {
		fmt.Fprintf(o.Stdout, "%-22s openssl rand -hex 16 | tr -d '\\n' | cube secret set %s\n",
			"First, set a password:", result.Password)
	}
	step("Run or update it:", "run"+arguments)
	for _, j := range jobs {
		if i := slices.IndexFunc(j.Tasks, func(t *api.Task) bool { return len(t.Routes) > 0 }); i >= 0 {
			step("Run a staging copy:", "run -namespace staging"+arguments)
			step("Run a one-off command:", "task exec -fresh "+cli.TaskPath(j.Name, j.Tasks[i].Name)+" -- <command>")
			step("Roll back:", "task revert "+j.Name)
			return
		}
	}
}

// inspectBaseImage pulls the image if necessary, as the build would. The result is empty if that fails.
func inspectBaseImage(ctx context.Context, s *cli.Session, image string) convert.Image {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	inspect := []string{"image", "inspect", "--format={{json .Config}}", "--", image}
	out, err := runDocker(ctx, s, inspect...)
	if err != nil {
		fmt.Fprintf(s.Stderr, "Pulling %s to read its ports and volumes\n", cli.Printable(image))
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
		fmt.Fprintf(s.Stderr, "Warning: continuing without the base image: %s\n", cli.Printable(err.Error()))
	}
	return convert.Image{Ports: cli.SortedKeys(config.ExposedPorts), Env: config.Env,
		Volumes: cli.SortedKeys(config.Volumes)}
}
