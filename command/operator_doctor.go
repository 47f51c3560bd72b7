package command

import (
	"context"
	"flag"
	"fmt"
	"strings"

	"cube/api"
)

// Exit codes of 'cube operator doctor'. As with 'cube task plan', exit code 1 reports a result, so errors use a
// different code.
const (
	exitWarnings    = 1
	exitDoctorError = exitPlanError
)

// shownSubjects is the number of subjects that are listed for each finding without -verbose.
const shownSubjects = 5

func newOperatorDoctor(m *Meta) *command {
	var read readFlags
	var request api.DoctorRequest
	var code exitCode
	diagnose := readAndShow(&read, "checking the cluster", func(ctx context.Context, s *session, c api.Cluster,
		_ []string) (*api.DoctorReport, error) {
		if s.isTerminal() {
			fmt.Fprintln(s.Stderr, "Checking all servers and nodes. This can take up to a minute")
		}
		report, err := c.Diagnose(ctx, request)
		if err == nil {
			code = doctorExitCode(report)
		}
		return report, err
	}, printDoctorReport)
	return &command{
		meta: m, name: "operator doctor", errorCode: exitDoctorError,
		synopsis: "Find problems before they cause an outage",
		description: `
Checks the disks, clocks, limits, network and Docker settings of all servers and nodes, as well as the cluster's
redundancy, backups, images, certificates and tokens. Each finding includes a suggested fix. The command makes no
changes. The leader runs the same checks regularly, and 'cube status' lists their errors.

The exit code is 0 if there are no findings, 1 if there are only warnings, 2 if something is broken or about to break,
and 255 if the checks could not run.`,
		example: `
$ cube operator doctor
$ cube operator doctor -ignore voters,image -json`,
		flags: func(f *flag.FlagSet) {
			read.declareData(f)
			f.BoolVar(&read.verbose, "verbose", false, "List all affected objects for each finding.")
			f.Func("ignore", "Skip these `checks`, separated by commas. Check names are shown in brackets.",
				func(names string) error {
					request.Ignore = append(request.Ignore, strings.Split(names, ",")...)
					return nil
				})
		},
		run: func(ctx context.Context, s *session, args []string) error {
			if err := diagnose(ctx, s, args); err != nil {
				return err
			}
			return code
		},
	}
}

func doctorExitCode(r *api.DoctorReport) exitCode {
	switch {
	case countErrors(r) > 0:
		return exitNo
	case len(r.Findings) > 0:
		return exitWarnings
	}
	return exitOK
}

func countErrors(r *api.DoctorReport) (n int) {
	for _, f := range r.Findings {
		if f.Severity == api.SeverityError {
			n++
		}
	}
	return n
}

func printDoctorReport(s *session, f format, r *api.DoctorReport) {
	for i := range r.Findings {
		printFinding(s, f, &r.Findings[i])
	}
	if r.ImagesOmitted > 0 {
		s.print(fmt.Sprintf("Skipped %s (the limit is %d per node)\n", countOf(r.ImagesOmitted, "image"),
			api.MaxImageChecks))
	}
	result := s.style.paint(green, "no problems found")
	if errors := countErrors(r); len(r.Findings) > 0 {
		result = countOf(errors, "error") + ", " + countOf(len(r.Findings)-errors, "warning")
	}
	s.print(fmt.Sprintf("Ran %s on %s and %s: %s\n", countOf(r.Checks, "check"), countOf(r.Servers, "server"),
		countOf(r.Nodes, "node"), result))
}

func printFinding(s *session, f format, finding *api.Problem) {
	line := func(indent, text string) {
		if text != "" {
			s.print(indent + printable(text) + "\n")
		}
	}
	label := s.style.paint(yellow, "Warning:")
	if finding.Severity == api.SeverityError {
		label = s.style.paint(red, "Error:")
	}
	line(label+" ", finding.Summary+" ["+finding.Kind+"]")
	shown := finding.Subjects
	if !f.verbose {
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
	s.print("\n")
}
