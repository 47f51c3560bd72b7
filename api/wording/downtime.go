package wording

import (
	"fmt"
	"slices"
	"strings"

	"cube/api"
	"cube/api/brief"
)

// maxDisruptions keeps the notice short. It applies to the sites, to the lists of tasks, and to each of those lists.
const maxDisruptions = 3

// Downtime says in one line what visitors will notice of a submission, why, and what would avoid it. It returns "" if
// they notice nothing.
func Downtime(disruptions []api.Disruption) string {
	if len(disruptions) == 0 {
		return ""
	}
	var sites, calls []string
	var groups []api.Disruption // of the tasks without a site, with only what they have in common
	tasks := map[api.Disruption][]string{}
	severalJobs := slices.ContainsFunc(disruptions, func(d api.Disruption) bool { return d.Job != disruptions[0].Job })
	for _, d := range disruptions {
		task := d.Task
		if severalJobs && d.Task != api.ShortName(d.Job) {
			task = d.Job + "/" + d.Task
		}
		if d.Site != "" {
			sites = append(sites, siteDowntime(d, task)+causeAndRemedy(d))
			continue
		}
		d.Job, d.Task = "", ""
		if tasks[d] == nil {
			groups = append(groups, d)
		}
		tasks[d] = append(tasks[d], task)
	}
	if more := len(sites) - maxDisruptions; more > 0 {
		sites = append(sites[:maxDisruptions], "likewise for "+count(more, "more site"))
	}
	var rest []string
	for i, d := range groups {
		if i < maxDisruptions {
			calls = append(calls, callDowntime(d, tasks[d])+causeAndRemedy(d))
		} else {
			rest = append(rest, tasks[d]...)
		}
	}
	if len(rest) > 0 {
		calls = append(calls, "likewise for "+brief.List(rest, maxDisruptions))
	}
	return "Expect downtime: " + strings.Join(append(sites, calls...), "; ")
}

func siteDowntime(d api.Disruption, task string) string {
	switch d.Kind {
	case api.DisruptionMove:
		return fmt.Sprintf("%s is down until a new instance of %s is ready", d.Site, task)
	case api.DisruptionEnd:
		return d.Site + " goes offline"
	}
	return fmt.Sprintf("%s is down while %s restarts", d.Site, task)
}

func callDowntime(d api.Disruption, tasks []string) string {
	if d.Kind == api.DisruptionEnd {
		return "requests that still need " + brief.List(tasks, maxDisruptions) + " fail once it has stopped"
	}
	return "requests that need " + brief.List(tasks, maxDisruptions) + " fail during the restart"
}

// causeAndRemedy promises nothing for the update that brings the remedy, because the old instances don't have it yet.
func causeAndRemedy(d api.Disruption) string {
	if d.Cause == "" {
		return ""
	}
	text := ", because " + Reason(d.Cause)
	if d.Remedy != "" {
		text += " (to avoid this in later updates, " + strings.Join(reasonTexts(d.Remedy), ", and ") + ")"
	}
	return text
}

// DeadlockError is the refusal of a submission that could only wait for itself.
func DeadlockError(d *api.Deadlock) error {
	blocked, holder := "the new "+d.Blocked.Task, d.Job
	if d.Release {
		blocked = "the release step of " + d.Blocked.Task
	}
	if d.Holder != api.ShortName(d.Job) {
		holder += "/" + d.Holder
	}
	why := Reason(d.Blocked.Note)
	if len(d.Blocked.Filters) > 0 { // The note's advice is for a task that is already waiting.
		why = strings.Join(filterCounts(&d.Blocked), "; ")
	}
	scale := fmt.Sprintf("first run 'cube scale %s %d'", holder, d.Count)
	if d.Count == 0 {
		scale += ", which takes it down until the run has started it"
	}
	return api.Errorf(api.CodeConflict, "job %q would wait for itself: %s can't start beside the old %s (%s). Split the change into two runs, or %s",
		d.Job, blocked, d.Holder, why, scale)
}
