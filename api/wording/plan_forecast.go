package wording

import (
	"fmt"
	"strings"
	"time"

	"cube/api"
)

// PlainForecast replaces the codes in f with English text and adds the summaries and warnings.
func PlainForecast(f *api.Forecast) {
	f.Downtime = Downtime(f.RawDowntime)
	for i := range f.Jobs {
		j := &f.Jobs[i]
		j.Message = Reason(j.RawMessage)
		j.Summary = versionSummary(j)
		for k := range j.Tasks {
			plainTaskForecast(&j.Tasks[k])
		}
	}
}

func plainTaskForecast(t *api.TaskForecast) {
	t.Summary = forecastEffects(t)
	t.Release = Reason(t.RawRelease)
	if t.Gap != nil {
		t.GapWarning = gapWarning(t)
		t.Gap.Reason = Reason(t.Gap.RawReason)
	}
	if t.Explanation != nil {
		t.Obstacles = Explanation(t.Explanation, time.Time{})
		t.Explanation = PlainExplanation(t.Explanation)
	}
}

func versionSummary(j *api.JobForecast) string {
	switch {
	case !j.Changed:
		return fmt.Sprintf("no changes to version %d", j.Version)
	case j.ModifyIndex == 0:
		return "new"
	case j.Starts:
		return fmt.Sprintf("currently stopped, starts as version %d", j.Version)
	case j.Diff.Kind == api.DiffNone:
		return fmt.Sprintf("no changes, but version %d starts what has ended", j.Version)
	}
	return fmt.Sprintf("version %d", j.Version)
}

// gapWarning returns a warning that describes which instances an update would stop early, and why.
func gapWarning(t *api.TaskForecast) string {
	why := Reason(t.Gap.RawReason)
	if t.Gap.Instances >= t.Wanted {
		return "No instance runs until a new one is ready, because " + why
	}
	return fmt.Sprintf("Expect reduced capacity: %d of %d instances will be down at a time, because %s",
		t.Gap.Instances, t.Wanted, why)
}

func forecastEffects(t *api.TaskForecast) string {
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
	add(t.Queued, "queued")
	add(t.Stop, "stopped")
	switch {
	case len(parts) == 0 && t.Explanation != nil:
		return "no instances can be placed"
	case len(parts) == 0:
		return "no changes"
	}
	text := strings.Join(parts, ", ")
	if len(t.Nodes) > 0 {
		text += "; on " + NodeCounts(t.Nodes)
	}
	return text
}

// NodeCounts formats the number of instances per node. Long lists are abbreviated.
func NodeCounts(nodes []api.NodeCount) string {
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
		parts = append(parts, fmt.Sprintf("%s (%d)", count(len(nodes)-shown, "more node"), rest))
	}
	return strings.Join(parts, ", ")
}
