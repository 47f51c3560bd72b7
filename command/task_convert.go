package command

import (
	"context"
	"flag"
	"fmt"

	"github.com/posener/complete"

	"cube/jobspec/convert"
)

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
