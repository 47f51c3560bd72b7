package wording

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/api/brief"
)

// maxLines limits the lists in a message, which is read on a phone.
const maxLines = 8

// ProblemOpened is the message about a new problem. What matters most comes first, as a chat may cut off the end.
func ProblemOpened(p *api.Problem) string {
	lines := []string{severityLabel(p.Severity) + p.Headline(), p.Impact, p.Reason}
	if p.Hint != "" {
		lines = append(lines, "Fix: "+p.Hint)
	}
	var consequences []string
	for _, c := range p.Consequences {
		consequences = append(consequences, Consequence(&c))
	}
	if len(consequences) > 0 {
		lines = append(lines, "Consequences:", bullets(consequences))
	}
	return strings.Join(slices.DeleteFunc(lines, func(line string) bool { return line == "" }), "\n")
}

// Consequence describes a problem beneath its cause. A job's reason would only repeat that cause. The others say what
// is at stake, such as the time of the last backup.
func Consequence(p *api.Problem) string {
	if p.Object == api.ProblemJob {
		return p.Headline()
	}
	return p.Headline() + ". " + p.Reason
}

// ProblemsOpened is the summary of many new problems.
func ProblemsOpened(all []api.Problem) string {
	severity := api.SeverityWarning
	var sites []string
	for _, p := range all {
		sites = append(sites, p.Sites...)
		if p.Severity == api.SeverityError {
			severity = p.Severity
		}
	}
	text := severityLabel(severity) + count(len(all), "new problem") + ". For causes and fixes, run 'cube status'.\n"
	if len(sites) > 0 {
		slices.Sort(sites)
		text += "Affected sites: " + brief.List(slices.Compact(sites), 10) + "\n"
	}
	return text + byKind(all)
}

// NodeRemoved explains why a removed node's problem has ended. Without it, readers would think that the node is back.
const NodeRemoved = "This has ended because the node was removed from the cluster."

// ProblemEnded is the message about the end of a problem. p.Reason may say why it has ended. returns is how often it
// came back, if it was flapping.
func ProblemEnded(p *api.Problem, end time.Time, returns int) string {
	text := "Resolved after " + roundedDuration(end.Sub(p.Since)) + ": " + p.Headline()
	if p.Reason != "" {
		text += "\n" + p.Reason
	}
	if p.Object == api.ProblemToken {
		text += "\nThe token has been revoked, or has now expired."
	}
	if returns > 0 {
		text += "\nIt had come back " + count(returns, "time") + "."
	}
	return text
}

// ProblemsEnded is the summary of many problems that have ended.
func ProblemsEnded(all []api.Problem) string {
	return "Resolved: " + count(len(all), "problem") + "\n" + byKind(all)
}

// Flapping is added to the last message about a problem that comes and goes.
func Flapping(calm time.Duration) string {
	return "This keeps coming back, so it now counts as open until it has stayed away for " + brief.Duration(calm) + "."
}

// byKind lists problems, with one line for those of the same kind and namespace. The shortest groups come first, so
// that a storm doesn't bury an unrelated failure.
func byKind(all []api.Problem) string {
	var groups [][]api.Problem
	index := map[[2]string]int{}
	for _, p := range all {
		key := [2]string{p.Kind, p.Namespace()}
		if _, seen := index[key]; !seen {
			index[key] = len(groups)
			groups = append(groups, nil)
		}
		groups[index[key]] = append(groups[index[key]], p)
	}
	slices.SortStableFunc(groups, func(a, b []api.Problem) int { return len(a) - len(b) })
	lines := make([]string, len(groups))
	for i, group := range groups {
		lines[i] = group[0].Headline()
		var others []string
		for _, p := range group[1:] {
			others = append(others, p.Name)
		}
		if len(others) > 0 {
			lines[i] += ". Likewise " + brief.List(others, 10)
		}
	}
	return bullets(lines)
}

func bullets(lines []string) string {
	if more := len(lines) - maxLines; more > 0 {
		lines = append(lines[:maxLines:maxLines], fmt.Sprintf("and %d more", more))
	}
	return "- " + strings.Join(lines, "\n- ")
}

func severityLabel(s api.Severity) string {
	if s == api.SeverityError {
		return "Error: "
	}
	return "Warning: "
}

func roundedDuration(d time.Duration) string {
	if d >= 10*time.Minute {
		return brief.Duration(d.Round(time.Minute))
	}
	return brief.Duration(max(d, time.Second).Round(time.Second))
}
