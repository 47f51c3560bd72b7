package command

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"slices"
	"strings"

	"cube/api"
	"cube/command/cli"
)

func newTaskInspect(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	var version string
	return &cli.Command{
		Meta: m, Name: "task inspect", Args: "[name]", Max: 1, Predict: cli.PredictJobs,
		JobArg: true, Scope: cli.WholeJob, DefaultsToProject: true,
		Synopsis: "Print a job's task file",
		Description: `
Prints a job's task file exactly as it was submitted. Any variables that were set and any later scaling are reported
on standard error. Sensitive values are never shown.

With -json, prints the full job specification, including defaults.`,
		Example: `
$ cube task inspect web > web.hcl
$ cube task inspect -version 2 web`,
		Flags: func(f *flag.FlagSet) {
			read.Declare(f)
			f.StringVar(&version, "version", "",
				"Print this `version` instead of the current one: a number, a tag or 'previous'.")
		},
		Run: cli.ReadAndShow(&read, "inspecting %q",
			func(ctx context.Context, s *cli.Session, c api.Cluster, args []string) (*api.Job, error) {
				history, err := readHistory(ctx, s, c, &read, args[0], cmp.Or(version, api.VersionCurrent))
				if err != nil {
					return nil, err
				}
				job := history[0].Job
				switch {
				case read.JSON, read.Template != "", job.Source != nil && job.Source.HCL != "":
					return job, nil
				case job.Source != nil:
					return nil, api.Errorf(api.CodeNotFound, "version %d of job %q is an earlier one with a newer database, so it has no task file. Use -json, or choose another with -version", job.Version, job.Name)
				case job.Parent != "":
					return nil, api.Errorf(api.CodeNotFound,
						"job %q has no task file of its own. Run 'cube task inspect %s'", job.Name,
						s.HintName(job.Parent))
				}
				return nil, api.Errorf(api.CodeNotFound,
					"job %q was submitted as JSON or with jobs of other namespaces, and has no task file. Use -json",
					job.Name)
			}, printTaskFile),
	}
}

// printTaskFile prints a job's source. Notes go to standard error, so that the output can be redirected to a file.
func printTaskFile(s *cli.Session, _ cli.Format, job *api.Job) {
	text := job.Source.HCL
	if s.IsTerminal() {
		text = cli.PrintableLines(text)
	}
	fmt.Fprint(s.Stdout, text)
	for _, name := range cli.SortedKeys(job.Source.Variables) {
		fmt.Fprintf(s.Stderr, "Note: submitted with -var %s\n",
			cli.Printable(cli.ShellQuote(name+"="+job.Source.Variables[name])))
	}
	var pinned []string
	for _, t := range job.Tasks {
		for _, image := range t.ImageNames() {
			if tag, digest := api.SplitPin(*image); tag != "" && !strings.Contains(job.Source.HCL, digest) {
				pinned = append(pinned, *image)
			}
		}
	}
	slices.Sort(pinned)
	for _, image := range slices.Compact(pinned) {
		fmt.Fprintf(s.Stderr, "Note: this version has %s, but the tag may have moved since\n", cli.Printable(image))
	}
	if job.Scaled != nil {
		fmt.Fprintf(s.Stderr, "Note: the job was scaled after this file was submitted (%s)\n",
			cli.Printable(string(job.Scaled.What)))
	}
}
