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
	if q.Wait == 0 || q.Wait > ProblemRefresh {
		q.Wait = ProblemRefresh
	}
	return readJob(ctx, s, name, q, func(snapshot *fsm.Snapshot, job *api.Job) (*api.JobOverview, error) {
		o := &api.JobOverview{
			JobRow:        jobRow(api.PermissionsFrom(ctx), snapshot, job),
			Commit:        job.Commit(),
			SubmittedBy:   job.SubmittedBy,
			Origin:        wording.Reason(job.Provenance()),
			Tasks:         taskOverviews(snapshot, job),
			Deployment:    deployments.View(snapshot, snapshot.Deployment(name)),
			Periodic:      job.Periodic,
			Parameterized: job.Parameterized,
			Standbys:      s.volumes.StandbysOf(snapshot, job),
		}
		for _, lost := range s.secrets.LostSecrets(snapshot, job) {
			o.Warnings = append(o.Warnings, wording.JobWarning(name, lost, ""))
		}
		o.Refusals = s.refusals.Explainer(ctx, snapshot).All(job)
		if target := snapshot.RevertTarget(name, ""); target != nil {
			o.RevertTo = target.Version
		}
		launch := job.Launched
		hasLaunch := job.Periodic != nil && launch != nil
		if hasLaunch && launch.Note != "" { // Note says why the run was skipped.
			at := job.Periodic.Local(launch.Time)
			message := "The run at " + at + " was not started: " + wording.Reason(launch.Note)
			o.Warnings = append(o.Warnings, wording.JobWarning(name, message, ""))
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
			Label: wording.TaskRuns(job, t), States: map[api.InstanceState]int{}}
		if !job.Type.EveryNode() {
			tasks[t.Name].Count = job.CountOf(t)
		}
	}
	slots := 0
	for instance := range jobInstances(snapshot, job) {
		if !instance.current {
			continue
		}
		t := tasks[instance.task]
		if t == nil {
			t = &api.TaskOverview{Name: instance.task, Removed: true, States: map[api.InstanceState]int{}}
			tasks[instance.task] = t
		}
		t.States[instance.state]++
		slots++
		if slots <= api.MaxShownSlots {
			t.Slots = append(t.Slots, api.SlotState{Slot: int(instance.slot), State: instance.state})
		}
	}
	if eval := snapshot.Open(job.Name); eval != nil && job.Type.EveryNode() {
		// The missing instances of a system job have no slots. Only the scheduler knows how many there are.
		for _, explanation := range eval.Explanations {
			if t := tasks[explanation.Task]; t != nil && explanation.Placed < explanation.Wanted {
				t.States[api.StateUnplaced] = explanation.Wanted - explanation.Placed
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
