package command

import (
	"context"
	"flag"
	"fmt"
	"strings"

	"cube/api"
	"cube/api/wording"
)

// Exit codes for 'cube task plan'. Scripts use them to decide whether to submit the file.
const (
	exitUnchanged = 0
	exitChanges   = 1
	exitPlanError = 255
)

func newTaskPlan(m *Meta) *command {
	var variables variableFlags
	var read readFlags
	return &command{
		meta: m, name: "task plan", args: "<file>", min: 1, max: 1, predict: predictTaskFiles, readsInput: true,
		errorCode:  exitPlanError,
		namespaced: true,
		synopsis:   "Show what running a task file would change",
		description: `
Shows what 'cube task run' would change, without changing anything: the differences from the current version (+ added,
- removed, ~ changed), which instances would be replaced, how they would be updated, where new ones would run, and
what would not fit. Use - to read from standard input.

The last line is a command that runs the file only if nothing has changed since the plan.

Exit codes: 0 if there are no changes, 1 if there are, 255 on error.`,
		example: "$ cube task plan web.hcl",
		flags: func(f *flag.FlagSet) {
			variables.declare(f)
			read.declareData(f)
		},
		run: func(ctx context.Context, s *session, args []string) error {
			if err := read.check(); err != nil {
				return err
			}
			submission, err := variables.submission(s, args[0])
			if err != nil {
				return err
			}
			cluster, err := s.cluster()
			if err != nil {
				return err
			}
			forecast, err := cluster.PlanJobs(ctx, submission)
			if err != nil {
				return failed(err, "planning %q", args[0])
			}
			done, err := read.emit(s, forecast)
			if err != nil {
				return err
			}
			if !done {
				printForecast(s, forecast,
					s.repeatNamespace()+variables.repeatFlags(submission.Source)+" "+shellQuote(args[0]))
			}
			if forecast.Changes() {
				return exitCode(exitChanges)
			}
			return exitCode(exitUnchanged)
		},
	}
}

// printForecast prints the planned changes. The "what" string is appended to the suggested `cube task run` command and
// includes a leading space.
func printForecast(s *session, f *api.Forecast, what string) {
	for i := range f.Jobs {
		j := &f.Jobs[i]
		if i > 0 {
			s.print("\n")
		}
		if !j.Changed {
			s.print(fmt.Sprintf("= job %q: no changes to version %d\n", j.Name, j.Version))
			continue
		}
		printDiff(s, j.Diff, 0, changeNote(j))
		printEffects(s, j)
	}
	if f.Changes() {
		s.print(fmt.Sprintf("\nTo apply exactly this plan:\n\n    cube task run -check-index %d%s\n", f.CheckIndex,
			what))
	}
}

// changeNote returns the version note that follows the job's name in the diff.
func changeNote(j *api.JobForecast) string {
	switch {
	case j.ModifyIndex == 0:
		return " (new)"
	case j.Starts:
		return fmt.Sprintf(" (currently stopped, starts as version %d)", j.Version)
	}
	return fmt.Sprintf(" (version %d)", j.Version)
}

// printEffects prints the planned changes to each task's instances, along with any placement failures.
func printEffects(s *session, j *api.JobForecast) {
	s.section("Instances")
	for i := range j.Tasks {
		t := &j.Tasks[i]
		s.print(printable(t.Task+": "+effects(t)) + "\n")
		if t.RollOut != "" {
			s.print("    " + printable(t.RollOut) + "\n")
		}
		if t.Gap != nil {
			s.print("    " + s.style.paint(yellow, printable(gapNote(t))) + "\n")
		}
		if t.Explanation != nil {
			for _, line := range explainAll([]api.Explanation{*t.Explanation}) {
				s.print(s.style.paint(yellow, line) + "\n")
			}
		}
	}
	if j.Message != "" {
		s.print(printable(wording.Reason(j.Message)) + "\n")
	}
}

// gapNote returns a warning that describes the downtime an update would cause and the reason for it.
func gapNote(t *api.TaskForecast) string {
	why := wording.Reason(t.Gap.Reason)
	if t.Gap.Instances >= t.Wanted {
		return "Expect a gap: " + t.Task + " is down until a new instance is ready, because " + why
	}
	return fmt.Sprintf("Expect a gap: %d of %d instances will be down at a time, because %s", t.Gap.Instances, t.Wanted,
		why)
}

func effects(t *api.TaskForecast) string {
	if t.Stuck {
		return fmt.Sprintf("%d to replace, but the update would get stuck", t.Replace)
	}
	var parts []string
	add := func(n int, what string) {
		if n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n, what))
		}
	}
	add(t.Keep, "unchanged")
	add(t.InPlace, "updated in place (no restart)")
	add(t.Replace, "replaced")
	add(t.Place, "new")
	add(t.Stop, "stopped")
	switch {
	case len(parts) == 0 && t.Explanation != nil:
		return "no instances can be placed"
	case len(parts) == 0:
		return "no changes"
	}
	text := strings.Join(parts, ", ")
	if len(t.Nodes) > 0 {
		text += "; on " + nodeCounts(t.Nodes)
	}
	return text
}

// nodeCounts formats the number of instances per node. Long lists are abbreviated.
func nodeCounts(nodes []api.NodeCount) string {
	const shown = 8
	var parts []string
	rest := 0
	for i, n := range nodes {
		switch {
		case i >= shown:
			rest += n.Count
		case n.Count == 1:
			parts = append(parts, n.Node)
		default:
			parts = append(parts, fmt.Sprintf("%s (%d)", n.Node, n.Count))
		}
	}
	if len(nodes) > shown {
		parts = append(parts, fmt.Sprintf("%s (%d)", countOf(len(nodes)-shown, "more node"), rest))
	}
	return strings.Join(parts, ", ")
}

// shellQuote shell-quotes word if necessary.
func shellQuote(word string) string {
	plain := func(r rune) bool {
		return r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' ||
			strings.ContainsRune("-_./+:@%=", r)
	}
	if word != "" && strings.IndexFunc(word, func(r rune) bool { return !plain(r) }) < 0 {
		return word
	}
	return printable("'" + strings.ReplaceAll(word, "'", `'\''`) + "'")
}
