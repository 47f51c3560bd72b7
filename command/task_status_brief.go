package command

import (
	"cmp"
	"slices"
	"strings"

	"cube/api"
	"cube/api/brief"
	"cube/command/cli"
	"cube/command/show"
	"cube/internal/model"
)

// printBriefJob prints what 'cube status JOB' shows without -verbose. It is meant to fit on a screen.
func printBriefJob(s *cli.Session, f cli.Format, status *api.JobStatus, used show.Usage, problems []api.Problem) {
	j := status.Job
	var b cli.Block
	b.Add("Name", "%s", j.Name)
	b.Add("Status", "%s", status.Summary.Status)
	if !j.Launches() {
		addProgress(&b, status)
	}
	b.AddIf("Scaled to 0", brief.List(emptyTasks(j), 5))
	b.Add("Version", "%d, submitted %s", j.Version, f.Ago(j.SubmittedAt))
	b.AddIf("Commit", commitText(j))
	addOrigin(&b, j)
	addAPIRoles(&b, j)
	if j.Launches() {
		show.ChildJobs(s, f, &b, status)
		return
	}
	lines := len(b.Keys)
	show.AddPublicAddresses(&b, status)
	if len(b.Keys) == lines {
		show.AddInternalAddresses(&b, status)
	}
	show.AddHostAccess(&b, j)
	show.AddStandbys(&b, status)
	addUnfinished(&b, status)
	for _, t := range status.Autoscaling {
		b.Add("Autoscaling", "%s: %s", t.Task, t.Policy)
	}
	s.Print(b.Render(s.Style))

	used.Job = j
	show.BriefInstances(s, f, status, used)
	for _, line := range notPlacedLines(f, status) {
		_, cause, _ := strings.Cut(line, "not placed: ")
		named := func(p api.Problem) bool { return cause != "" && strings.EqualFold(p.Reason, cause+".") }
		if !slices.ContainsFunc(problems, named) {
			s.Print(line + "\n")
		}
	}
}

// printKills prints the events in which an instance has lost a process, but runs on. The table has no sign of those.
func printKills(s *cli.Session, f cli.Format, status *api.JobStatus, events []*api.EventView) {
	for _, e := range events {
		runsOn := func(a *api.Allocation) bool { return a.ID == e.Allocation && !a.Phase.Terminal() }
		if e.Type == model.EventKilled.String() && slices.ContainsFunc(status.Allocations, runsOn) {
			s.Print(show.TimelineLine(e, f) + "\n")
		}
	}
}

// emptyTasks returns the tasks that are stopped or scaled to 0, which the table of instances would pass over.
func emptyTasks(j *api.Job) (names []string) {
	for _, t := range j.Tasks {
		if !j.Stopped && !j.Type.EveryNode() && j.CountOf(t) == 0 {
			names = append(names, t.Name)
		}
	}
	return names
}

// addUnfinished adds the deployment unless it has succeeded, and the release steps that have yet to end.
func addUnfinished(b *cli.Block, status *api.JobStatus) {
	d, u := status.Deployment, status.Summary.FailedUpdate
	explainedAbove := u != nil && u.RolledBackTo == 0
	if d != nil && d.Status != api.DeploymentSuccessful && !explainedAbove {
		b.Add("Deployment", "%s", strings.TrimSuffix(string(d.Status)+": "+d.Reason, ": "))
	}
	for _, r := range status.Releases {
		if r.Version == status.Job.Version && r.Status != api.OneOffComplete && r.Status != api.OneOffFailed {
			b.Add("Release step", "%s: %s", r.Task, cmp.Or(show.UnplacedRelease(&r), string(r.Status)))
		}
	}
}
