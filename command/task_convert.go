package command

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/posener/complete"

	"cube/command/project"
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

func newTaskConvert(m *Meta) *command {
	var o converter
	var asJSON bool
	return &command{
		meta: m, name: "task convert", args: "[file]", max: 1, offline: true, readsInput: true,
		predict: func(*Meta) complete.Predictor {
			return complete.PredictOr(complete.PredictFiles("*.y*ml"), complete.PredictFiles("*.hcl"),
				complete.PredictFiles("*.nomad"))
		},
		synopsis: "Convert a Compose project or a Nomad job",
		description: `
Converts a Compose project or a Nomad job to a task file. The result is written to standard output, or to the file
specified by -o. The default is the Compose project in this directory. Use - to read from standard input.

For a Compose project, the result is the job that 'cube run' submits. For a Nomad job, the settings that could not be
converted are listed on standard error, and comments mark those that you need to review.

Files ending in .yml or .yaml are read as Compose files, and files ending in .hcl or .nomad as Nomad jobs. To override
this, use -from.

Exit codes: 0 if a task file was created, even if some settings were not converted, and 1 otherwise.`,
		example: `
$ cube task convert -o cube.hcl
$ cube task convert -core-mhz 3200 web.nomad.hcl > web.hcl`,
		flags: func(f *flag.FlagSet) {
			f.StringVar(&o.out, "o", "",
				"Write the result to this `file`. Fails if the file exists, unless -force is set.")
			f.BoolVar(&o.force, "force", false, "Overwrite the file specified by -o.")
			f.StringVar(&o.from, "from", "",
				"Input format: `compose or nomad`. Default: detected from the file extension.")
			f.IntVar(&o.coreMHz, "core-mhz", convert.DefaultCoreMHz,
				"Clock speed of one core in `MHz`, used to convert Nomad's CPU values.")
			o.declare(f)
			f.BoolVar(&asJSON, "json", false, "Print the task file and the findings as JSON.")
		},
		run: func(ctx context.Context, s *session, args []string) error {
			o.session = s
			if o.coreMHz < 1 {
				return fmt.Errorf("-core-mhz must be positive, got %d", o.coreMHz)
			}
			result, err := o.convert(ctx, append(args, ".")[0])
			if err != nil {
				return err
			}
			if asJSON {
				return printConversionJSON(s, result)
			}
			printConversion(s, &o, result)
			return nil
		},
	}
}

func printConversion(s *session, o *converter, result *convert.Result) {
	if o.out == "" {
		s.print(string(result.HCL))
	}
	for _, f := range result.Findings {
		fmt.Fprintln(s.Stderr, printable(f.String()))
	}
	if o.out != "" {
		fmt.Fprintf(s.Stdout, "Created %s with %s to review. To preview the changes, run: cube task plan%s %s\n",
			printable(o.out), countOf(len(result.Findings), "finding"), printable(o.allowFlags(result)),
			printable(o.out))
	}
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

func printConversionJSON(s *session, result *convert.Result) error {
	text, err := writeJSON(struct {
		HCL      string
		Findings []convert.Finding
	}{string(result.HCL), append([]convert.Finding{}, result.Findings...)}, "    ")
	if err != nil {
		return failed(err, "writing JSON")
	}
	s.print(text + "\n")
	return nil
}
