package command

import (
	"context"
	"flag"
	"fmt"
	"strings"

	"cube/api"
	"cube/command/cli"
)

// Exit codes of 'cube operator doctor'. As with 'cube task plan', exit code 1 reports a result, so errors use a
// different code.
const (
	exitWarnings    = 1
	exitDoctorError = cli.ExitPlanError
)

// shownSubjects is the number of subjects that are listed for each finding without -verbose.
const shownSubjects = 5

func newOperatorDoctor(m *cli.Meta) *cli.Command {
	var read cli.ReadFlags
	var request api.DoctorRequest
	var exitCode cli.ExitCode // set by fetch
	fetch := func(ctx context.Context, s *cli.Session, c api.Cluster, _ []string) (*api.DoctorReport, error) {
		if s.IsTerminal() {
			fmt.Fprintln(s.Stderr, "Checking all servers and nodes. This can take up to a minute")
		}
		report, err := c.Diagnose(ctx, request)
		if err != nil {
			return report, err
		}
		exitCode = doctorExitCode(report)
		return report, nil
	}
	diagnose := cli.ReadAndShow(&read, "checking the cluster", fetch, printDoctorReport)
	return &cli.Command{
		Meta: m, Name: "operator doctor", ErrorCode: exitDoctorError,
		Synopsis: "Find problems before they cause an outage",
		Description: `
Checks the disks, clocks, limits, network and Docker settings of all servers and nodes, as well as the cluster's
redundancy, backups, images, certificates and tokens. Each finding includes a suggested fix. The command makes no
changes. The leader runs the same checks regularly, and 'cube status' lists their errors.

The exit code is 0 if there are no findings, 1 if there are only warnings, 2 if something is broken or about to break,
and 255 if the checks could not run.`,
		Example: `
$ cube operator doctor
$ cube operator doctor -ignore voters,image -json`,
		Flags: func(f *flag.FlagSet) {
			read.DeclareData(f)
			f.BoolVar(&read.Verbose, "verbose", false, "List all affected objects for each finding.")
			f.Func("ignore", "Skip these `checks`, separated by commas. Check names are shown in brackets.",
				func(names string) error {
					request.Ignore = append(request.Ignore, strings.Split(names, ",")...)
					return nil
				})
		},
		Run: func(ctx context.Context, s *cli.Session, args []string) error {
			if err := diagnose(ctx, s, args); err != nil {
				return err
			}
			return exitCode
		},
	}
}

func doctorExitCode(r *api.DoctorReport) cli.ExitCode {
	switch {
	case countErrors(r) > 0:
		return cli.ExitNo
	case len(r.Findings) > 0:
		return exitWarnings
	}
	return cli.ExitOK
}

func countErrors(r *api.DoctorReport) (n int) {
	for _, f := range r.Findings {
		if f.Severity == api.SeverityError {
			n++
		}
	}
	return n
}

func printDoctorReport(s *cli.Session, f cli.Format, r *api.DoctorReport) {
	for i := range r.Findings {
		printFinding(s, f, &r.Findings[i])
	}
	if r.ImagesOmitted > 0 {
		s.Print(fmt.Sprintf("Skipped %s (the limit is %d per node)\n", cli.CountOf(r.ImagesOmitted, "image"),
			api.MaxImageChecks))
	}
	result := s.Style.Paint(cli.Green, "no problems found")
	if len(r.Findings) > 0 {
		errors := countErrors(r)
		result = cli.CountOf(errors, "error") + ", " + cli.CountOf(len(r.Findings)-errors, "warning")
	}
	s.Print(fmt.Sprintf("Ran %s on %s and %s: %s\n", cli.CountOf(r.Checks, "check"), cli.CountOf(r.Servers, "server"),
		cli.CountOf(r.Nodes, "node"), result))
}

func printFinding(s *cli.Session, f cli.Format, finding *api.Problem) {
	line := func(indent, text string) {
		if text != "" {
			s.Print(indent + cli.Printable(text) + "\n")
		}
	}
	label := s.Style.Paint(cli.Yellow, "Warning:")
	if finding.Severity == api.SeverityError {
		label = s.Style.Paint(cli.Red, "Error:")
	}
	line(label+" ", finding.Summary+" ["+finding.Kind+"]")
	shown := finding.Subjects
	if !f.Verbose {
		shown = shown[:min(len(shown), shownSubjects)]
	}
	for _, subject := range shown {
		if subject.Name != "" && subject.Detail != "" {
			line("  ", subject.Name+": "+subject.Detail)
		} else {
			line("  ", subject.Name+subject.Detail)
		}
		line("    Fix: ", subject.Hint)
	}
	if more := len(finding.Subjects) - len(shown); more > 0 {
		line("  ", fmt.Sprintf("and %d more (use -verbose to list them)", more))
	}
	line("  ", finding.Reason)
	line("  Fix: ", finding.Hint)
	s.Print("\n")
}
