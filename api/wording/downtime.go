package wording

import (
	"fmt"
	"slices"
	"strings"

	"cube/api"
	"cube/api/brief"
)

// maxDisruptions keeps the notice on one line. It applies to the sites and to each list of tasks.
const maxDisruptions = 3

// Downtime says in one line what visitors will notice of a submission. It returns "" if that is nothing.
func Downtime(disruptions []api.Disruption) string {
	var clauses, restart, end []string
	severalJobs := slices.ContainsFunc(disruptions, func(d api.Disruption) bool { return d.Job != disruptions[0].Job })
	for _, d := range disruptions {
		task := d.Task
		if severalJobs && d.Task != api.ShortName(d.Job) {
			task = d.Job + "/" + d.Task
		}
		switch {
		case d.Site != "":
			clauses = append(clauses, siteDowntime(d, task))
		case d.Kind == api.DisruptionEnd:
			end = append(end, task)
		default:
			restart = append(restart, task)
		}
	}
	if more := len(clauses) - maxDisruptions; more > 0 {
		clauses = append(clauses[:maxDisruptions], "likewise for "+count(more, "more site"))
	}
	if len(restart) > 0 {
		clauses = append(clauses, "requests that need "+brief.List(restart, maxDisruptions)+" fail during the restart")
	}
	if len(end) > 0 {
		clauses = append(clauses, "requests that still need "+brief.List(end, maxDisruptions)+" fail once it has stopped")
	}
	if len(clauses) == 0 {
		return ""
	}
	return "Expect downtime: " + strings.Join(clauses, "; ")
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
