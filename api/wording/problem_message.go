package wording

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"cube/api"
	"cube/api/brief"
)

// A message is read on a phone, so its lists are limited.
const (
	maxLines        = 4
	maxMessageSites = 5
)

// ProblemOpened is the message about a problem. It has what visitors get, the cause, and the next step.
func ProblemOpened(p *api.Problem) string {
	lines := []string{p.Headline(), p.Reason}
	if p.Visitors != "" {
		lines = []string{p.Visitors, "Cause: " + p.Headline() + ". " + p.Reason}
	}
	if p.Visitors != "" && p.Object == api.ProblemJob { // Its summary would name the sites again.
		lines[1] = "Cause: " + p.Reason
	}
	if p.Visitors != "" && p.Kind == api.KindRouteFailing { // The first line has all that is known.
		lines[1] = ""
	}
	if p.Hint != "" {
		lines = append(lines, "Fix: "+p.Hint)
	}
	var others []string
	for _, c := range p.Consequences {
		if name := cmp.Or(c.Job, c.Name); name != p.Name && !slices.Contains(others, name) {
			others = append(others, name)
		}
	}
	if len(others) > 0 {
		lines = append(lines, "It also affects "+brief.List(others, maxMessageSites)+": see 'cube status'.")
	}
	lines = slices.DeleteFunc(lines, func(line string) bool { return line == "" })
	return severityLabel(p.Severity) + strings.Join(lines, "\n")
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
	if slices.ContainsFunc(all, func(p api.Problem) bool { return p.Severity == api.SeverityError }) {
		severity = api.SeverityError
	}
	text := count(len(all), "new problem") + ". For causes and fixes, run 'cube status'.\n"
	if sites := allSites(all); len(sites) > 0 {
		slices.Sort(sites)
		text = "Requests to " + brief.List(slices.Compact(sites), 2*maxMessageSites) + " are failing\n" + text
	}
	return severityLabel(severity) + text + byKind(all)
}

// NodeRemoved explains why a removed node's problem has ended. Without it, readers would think that the node is back.
const NodeRemoved = "This has ended because the node was removed from the cluster."

// ProblemEnded is the message about the end of a problem. p.Sites are those that work again, and p.Reason may say why
// it has ended. returns is how often it came back, if it was flapping.
func ProblemEnded(p *api.Problem, end time.Time, returns int) string {
	text := "Resolved after " + roundedDuration(end.Sub(p.Since)) + ": "
	if len(p.Sites) > 0 {
		text += sitesBack(p.Sites) + "\nThe problem was: "
	}
	text = strings.TrimSpace(text + p.Headline() + "\n" + p.Reason)
	if p.Object == api.ProblemToken {
		text += "\nThe token has been revoked, or has now expired."
	}
	if returns > 0 {
		text += "\nIt had come back " + count(returns, "time") + ", and last ended at " + formatMoment(end) + "."
	}
	return text
}

// SitesRecovered is the message about sites that work again, or about an outcome, although the problem goes on.
func SitesRecovered(sites []string, p *api.Problem) string {
	news := p.Outcome
	if len(sites) > 0 {
		news = strings.TrimSpace(sitesBack(sites) + "\n" + news)
	}
	return "Update: " + news + "\nStill open: " + p.Headline()
}

// CauseEnded is the message about the end of a problem whose sites go on failing for another reason.
func CauseEnded(sites []string, p *api.Problem) string {
	return "Update: Requests to " + brief.List(sites, maxMessageSites) + " still fail, for another reason\nOnly this has ended: " +
		p.Headline() + "\nFor what is left, run 'cube status'."
}

func sitesBack(sites []string) string {
	if len(sites) == 1 {
		return sites[0] + " is back"
	}
	return brief.List(sites, maxMessageSites) + " are back"
}

// ProblemsEnded is the summary of many problems that have ended.
func ProblemsEnded(all []api.Problem) string {
	text := "Resolved: " + count(len(all), "problem")
	if sites := allSites(all); len(sites) > 0 {
		text += ". " + sitesBack(sites)
	}
	return text + "\n" + byKind(all)
}

func allSites(all []api.Problem) (sites []string) {
	for _, p := range all {
		sites = append(sites, p.Sites...)
	}
	return sites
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
	if more := len(lines) - maxLines; more > 0 {
		lines = append(lines[:maxLines], fmt.Sprintf("and %d more", more))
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
