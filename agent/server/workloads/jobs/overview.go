package jobs

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"cube/agent/server/workloads/deployments"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
)

// JobOverview implements api.JobBrowser.
func (s *Service) JobOverview(ctx context.Context, name string, q api.Query) (*api.JobOverview, api.ReadMeta, error) {
	q.Wait = min(cmp.Or(q.Wait, ProblemRefresh), ProblemRefresh)
	return readJob(ctx, s, name, q, func(snapshot *fsm.Snapshot, job *api.Job) (*api.JobOverview, error) {
		problem := cmp.Or(problemOf(s.newJobInspector(snapshot), job), s.worstDataProblem(ctx, snapshot, job),
			wording.UnconfirmedProblem(name, s.unconfirmed(snapshot, name)), s.images.MixedImages(name))
		o := &api.JobOverview{JobRow: jobRow(snapshot, job, problem), SubmittedBy: job.SubmittedBy,
			Origin: wording.Reason(job.Provenance()), Tasks: taskOverviews(snapshot, job),
			Deployment: deployments.View(snapshot, snapshot.Deployment(name)), Periodic: job.Periodic,
			Parameterized: job.Parameterized}
		for _, lost := range s.secrets.LostSecrets(snapshot, job) {
			o.Warnings = append(o.Warnings, wording.JobWarning(name, lost, ""))
		}
		o.Refusals = s.refusals.Explainer(ctx, snapshot).All(job)
		if target := snapshot.RevertTarget(name, ""); target != nil {
			o.RevertTo = target.Version
		}
		l := job.Launched
		skippedRun := l != nil && l.Note != ""
		if skippedRun && job.Periodic != nil {
			o.Warnings = append(o.Warnings, wording.JobWarning(name,
				"The run at "+job.Periodic.Local(l.Time)+" was not started: "+wording.Reason(l.Note), ""))
		}
		if !job.Stopped && len(job.RouteClaims()) > 0 {
			for _, v := range s.ingress.RouteViews(snapshot, job, s.ingress.EdgeViews(snapshot)) {
				o.Addresses = append(o.Addresses, api.JobAddress{Name: v.Name, URL: v.URL, Problem: v.Problem})
			}
		}
		return o, nil
	})
}

func taskOverviews(snapshot *fsm.Snapshot, job *api.Job) []api.TaskOverview {
	tasks := map[string]*api.TaskOverview{}
	for _, t := range job.Tasks {
		tasks[t.Name] = &api.TaskOverview{Name: t.Name, Runs: cmp.Or(api.ShortImage(t.Image), t.Command),
			States: map[api.InstanceState]int{}}
		if !job.Type.EveryNode() {
			tasks[t.Name].Count = t.Count
		}
	}
	slots := 0
	for e := range jobInstances(snapshot, job) {
		if !e.current {
			continue
		}
		t := tasks[e.task]
		if t == nil {
			t = &api.TaskOverview{Name: e.task, Removed: true, States: map[api.InstanceState]int{}}
			tasks[e.task] = t
		}
		t.States[e.state]++
		slots++
		if slots <= api.MaxShownSlots {
			t.Slots = append(t.Slots, api.SlotState{Slot: int(e.slot), State: e.state})
		}
	}
	if e := snapshot.Open(job.Name); e != nil && job.Type.EveryNode() {
		// The missing instances of a system job have no slots. Only the scheduler knows how many there are.
		for _, x := range e.Explanations {
			if t := tasks[x.Task]; t != nil && x.Placed < x.Wanted {
				t.States[api.StateUnplaced] = x.Wanted - x.Placed
			}
		}
	}
	var out []api.TaskOverview
	for _, name := range slices.Sorted(maps.Keys(tasks)) {
		if slots > api.MaxShownSlots {
			tasks[name].Slots = nil
		}
		out = append(out, *tasks[name])
	}
	return out
}
