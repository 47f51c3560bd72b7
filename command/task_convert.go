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
	"strings"

	"github.com/posener/complete"

	"cube/command/project"
	"cube/jobspec/convert"
)

// converter converts another orchestrator's file to a task file.
type converter struct {
	*session
	from    string
	out     string
	force   bool
	json    bool
	name    string
	coreMHz int
	project projectFiles
}

func newTaskConvert(m *Meta) *command {
	var o converter
	return &command{
		meta: m, name: "task convert", args: "<file>", min: 1, max: 1, offline: true, readsInput: true,
		predict: func(*Meta) complete.Predictor {
			return complete.PredictOr(complete.PredictFiles("*.y*ml"), complete.PredictFiles("*.hcl"),
				complete.PredictFiles("*.nomad"))
		},
		synopsis: "Convert a Compose file or a Nomad job",
		description: `
Converts a Compose file or a Nomad job to a task file. The result is written to standard output, or to the file
specified by -o. Settings that could not be converted are listed on standard error, with suggested alternatives.
Comments in the task file mark the settings that you need to review. Use - to read from standard input.

Files ending in .yml or .yaml are read as Compose files, and files ending in .hcl or .nomad as Nomad jobs. To override
this, use -from.

Exit codes: 0 if a task file was created, even if some settings were not converted, and 1 otherwise.`,
		example: `
$ cube task convert -o shop.hcl compose.yml
$ cube task convert -core-mhz 3200 web.nomad.hcl > web.hcl`,
		flags: func(f *flag.FlagSet) {
			f.StringVar(&o.out, "o", "",
				"Write the result to this `file`. Fails if the file exists, unless -force is set.")
			f.BoolVar(&o.force, "force", false, "Overwrite the file specified by -o.")
			f.StringVar(&o.from, "from", "",
				"Input format: `compose or nomad`. Default: detected from the file extension.")
			f.StringVar(&o.name, "name", "",
				"`Name` of the job, if the Compose file does not set one. Default: the directory name.")
			f.IntVar(&o.coreMHz, "core-mhz", convert.DefaultCoreMHz,
				"Clock speed of one core in `MHz`, used to convert Nomad's CPU values.")
			o.project.declare(f)
			f.BoolVar(&o.json, "json", false, "Print the task file and the findings as JSON.")
		},
		run: func(_ context.Context, s *session, args []string) error {
			o.session = s
			if o.coreMHz < 1 {
				return fmt.Errorf("-core-mhz must be positive, got %d", o.coreMHz)
			}
			return o.convert(args[0])
		},
	}
}

func (o *converter) convert(path string) error {
	read, err := o.reader(path)
	if err != nil {
		return failed(err, "converting %q", path)
	}
	fileName, source, err := o.project.readSource(o.Stdin, namedFile(path))
	if err != nil {
		return err
	}
	dir, err := o.sourceDir(fileName)
	if err != nil {
		return failed(plainPathError(err), "writing %q", o.out)
	}
	result, err := read(source, convert.Options{FileName: fileName, Name: o.jobName(path), CoreMHz: o.coreMHz,
		ReadFile: o.project.reader(fileName), Dir: dir})
	if err != nil {
		return failed(err, "converting %q", path)
	}
	if o.out != "" {
		if err := o.write(path, result.HCL); err != nil {
			return failed(err, "writing %q", o.out)
		}
	}
	if o.json {
		return o.printJSON(result)
	}
	if o.out == "" {
		o.print(string(result.HCL))
	}
	for _, f := range result.Findings {
		fmt.Fprintln(o.Stderr, printable(f.String()))
	}
	if o.out != "" {
		o.project.allowed = append(o.project.allowed, result.Outside...)
		fmt.Fprintf(o.Stdout, "Created %s with %s to review. To preview the changes, run: cube task plan%s %s\n",
			printable(o.out), countOf(len(result.Findings), "finding"), printable(o.project.repeatFlags()),
			printable(o.out))
	}
	return nil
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

// reader returns the conversion function for the file at path.
func (o *converter) reader(path string) (func([]byte, convert.Options) (*convert.Result, error), error) {
	kind := cmp.Or(o.from, fileFormat(path))
	switch kind {
	case formatCompose:
		return convert.Compose, nil
	case formatNomad:
		return convert.Nomad, nil
	case "":
		return nil, errors.New("unknown file type. Use -from compose or -from nomad")
	}
	return nil, fmt.Errorf("invalid -from %.40q: must be compose or nomad", kind)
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

// jobName returns the name for the job. Like a Compose project name, it defaults to the directory name.
func (o *converter) jobName(path string) string {
	if o.name != "" || path == "-" {
		return o.name
	}
	absolute, err := filepath.Abs(path)
	if err != nil {
		return ""
	}
	return filepath.Base(filepath.Dir(absolute))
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

func (o *converter) printJSON(result *convert.Result) error {
	text, err := writeJSON(struct {
		HCL      string
		Findings []convert.Finding
	}{string(result.HCL), append([]convert.Finding{}, result.Findings...)}, "    ")
	if err != nil {
		return failed(err, "writing JSON")
	}
	o.print(text + "\n")
	return nil
}
