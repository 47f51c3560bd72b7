package events

import (
	"cmp"
	"slices"
	"time"

	"cube/agent/server/core/view"
	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/fsm/launch"
	"cube/fsm/timeline"
	"cube/internal/model"
)

// Timeline returns a job's events, oldest first. For periodic and parameterized jobs, it includes their launches, their
// failed runs and the most recent skipped launch. Those aren't stored; they are derived from the child jobs.
func Timeline(snapshot *fsm.Snapshot, name string) []*api.EventView {
	out := []*api.EventView{}
	for _, m := range causesFirst(snapshot.Timeline(name)) {
		out = append(out, wording.Event(m, snapshot.Text(), snapshot.NodeName))
	}
	job := snapshot.Job(name)
	if job == nil || !job.Launches() {
		return out
	}
	out = append(runEvents(snapshot, job), out...)
	slices.SortStableFunc(out, func(a, b *api.EventView) int {
		return cmp.Or(a.At.Compare(b.At), cmp.Compare(a.Index, b.Index))
	})
	return out[max(0, len(out)-timeline.MaxEntries):]
}

// runEvents returns the events of a job's most recent runs, oldest run first. It stops at timeline.MaxEntries.
func runEvents(snapshot *fsm.Snapshot, job *api.Job) []*api.EventView {
	out := []*api.EventView{}
	add := func(e model.Event) {
		out = append(out, wording.Event(new(e.TimelineEntry()), snapshot.Text(), snapshot.NodeName))
	}
	if e, ok := launch.SkippedEvent(job); ok {
		add(e)
	}
	snapshot.Launches().Each(job.Name, func(child string) bool {
		versions := snapshot.Versions(child)
		if run := snapshot.Job(child); run.Run.Result == api.JobFailed {
			out = append(out, failedRunEvent(snapshot, run))
		}
		add(launch.LaunchedEvent(versions[len(versions)-1]))
		return len(out) < timeline.MaxEntries
	})
	slices.Reverse(out)
	return out
}

// failedRunEvent takes its time from the run's own timeline, because that has the leader's clock.
func failedRunEvent(snapshot *fsm.Snapshot, run *api.Job) *api.EventView {
	e := &api.EventView{Index: run.Run.FinishIndex, At: run.SubmittedAt, Topic: api.TopicAllocation,
		Type: model.EventFailed.String(), Job: run.Name, Text: wording.FailedRun(view.Run(snapshot, run))}
	for _, m := range snapshot.Timeline(run.Name) {
		if m.Index <= e.Index {
			e.At = time.Unix(0, m.At).UTC()
		}
	}
	return e
}

// causesFirst reorders a timeline so that every entry comes after the entry that caused it.
//
// Merged entries are ordered by their latest event. During a rolling update, this could put "web[0] stopped" before
// "stopping web[0..1]". In that case, the "stopped" entry is moved after the "stopping" entry and given the same
// timestamp.
func causesFirst(entries []*model.TimelineEntry) (out []*model.TimelineEntry) {
	for _, cause := range entries {
		var effects []*model.TimelineEntry
		out = slices.DeleteFunc(out, func(e *model.TimelineEntry) bool {
			if !resultsFrom(e, cause) {
				return false
			}
			moved := *e
			moved.At = cause.At
			effects = append(effects, &moved)
			return true
		})
		out = append(out, cause)
		out = append(out, effects...)
	}
	return out
}

// resultsFrom reports whether e is a consequence of cause, meaning that e describes a later lifecycle stage for any of
// the same instances.
func resultsFrom(e, cause *model.TimelineEntry) bool {
	later := false
	switch cause.Type {
	case model.EventStopping:
		later = e.Type == model.EventTerminated || e.Type == model.EventLost
	case model.EventPlaced:
		later = e.Type == model.EventStarted || e.Type == model.EventHealthy
	case model.EventStarted:
		later = e.Type == model.EventHealthy
	}
	if !later || e.At < cause.Since {
		return false
	}
	if e.Task != cause.Task || e.Version != cause.Version {
		return false
	}
	return slices.ContainsFunc(e.Slots, func(a api.Span) bool {
		return slices.ContainsFunc(cause.Slots, func(b api.Span) bool { return a.From <= b.To && b.From <= a.To })
	})
}
