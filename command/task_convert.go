package command

import (
	"context"
	"flag"
	"fmt"

	"github.com/posener/complete"

	"cube/command/cli"
	"cube/command/submit"
	"cube/jobspec/convert"
)

func newTaskConvert(m *cli.Meta) *cli.Command {
	var o submit.Converter
	var asJSON bool
	return &cli.Command{
		Meta: m, Name: "task convert", Args: "[file]", Max: 1, Offline: true, ReadsInput: true,
		Predict: func(*cli.Meta) complete.Predictor {
			return complete.PredictOr(complete.PredictFiles("*.y*ml"), complete.PredictFiles("*.hcl"),
				complete.PredictFiles("*.nomad"))
		},
		Synopsis: "Convert a Compose project or a Nomad job",
		Description: `
Converts a Compose project or a Nomad job to a task file. The result is written to standard output, or to the file
specified by -o. The default is the Compose project in this directory. Use - to read from standard input.

For a Compose project, the result is the job that 'cube run' submits, and it still follows the project's variables.
What could not be converted is listed on standard error. For a Nomad job, comments mark what you need to review.

Files ending in .yml or .yaml are read as Compose files, and files ending in .hcl or .nomad as Nomad jobs. To override
this, use -from.

Exit codes: 0 if a task file was created, even if some settings were not converted, and 1 otherwise.`,
		Example: `
$ cube task convert -o cube.hcl
$ cube task convert -core-mhz 3200 web.nomad.hcl > web.hcl`,
		Flags: func(f *flag.FlagSet) {
			f.StringVar(&o.Out, "o", "",
				"Write the result to this `file`. Fails if the file exists, unless -force is set.")
			f.BoolVar(&o.Force, "force", false, "Overwrite the file specified by -o.")
			f.StringVar(&o.From, "from", "",
				"Input format: `compose or nomad`. Default: detected from the file extension.")
			f.IntVar(&o.CoreMHz, "core-mhz", convert.DefaultCoreMHz,
				"Clock speed of one core in `MHz`, used to convert Nomad's CPU values.")
			o.Declare(f)
			f.BoolVar(&asJSON, "json", false, "Print the task file and the findings as JSON.")
		},
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			o.Session = s
			if o.CoreMHz < 1 {
				return fmt.Errorf("-core-mhz must be positive, got %d", o.CoreMHz)
			}
			path := "."
			if len(args) > 0 {
				path = args[0]
			}
			result, err := o.Convert(ctx, path)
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

func printConversion(s *cli.Session, o *submit.Converter, result *convert.Result) {
	if o.Out == "" {
		s.Print(string(result.HCL))
	}
	for _, f := range result.Findings {
		fmt.Fprintln(s.Stderr, cli.Printable(f.String()))
	}
	if o.Out != "" {
		fmt.Fprintf(s.Stdout, "Created %s with %s to review. To preview the changes, run: cube task plan%s %s\n",
			cli.Printable(o.Out), cli.CountOf(len(result.Findings), "finding"), cli.Printable(o.AllowFlags(result)),
			cli.Printable(o.Out))
	}
}

func printConversionJSON(s *cli.Session, result *convert.Result) error {
	text, err := cli.WriteJSON(struct {
		HCL      string
		Findings []convert.Finding
	}{string(result.HCL), append([]convert.Finding{}, result.Findings...)}, "    ")
	if err != nil {
		return cli.Failed(err, "writing JSON")
	}
	s.Print(text + "\n")
	return nil
}
