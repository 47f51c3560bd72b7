package events

import (
	"cmp"
	"slices"

	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/fsm/launch"
	"cube/fsm/timeline"
	"cube/internal/model"
)

// Timeline returns a job's events, oldest first. For periodic and parameterized jobs, it includes their launches and
// the most recent skipped launch. Launch events aren't stored; they are derived from the child jobs.
func Timeline(snapshot *fsm.Snapshot, name string) []*api.EventView {
	entries := causesFirst(snapshot.Timeline(name))
	if job := snapshot.Job(name); job != nil && job.Launches() {
		entries = append(launchEvents(snapshot, job), entries...)
		slices.SortStableFunc(entries, func(a, b *model.TimelineEntry) int {
			return cmp.Or(cmp.Compare(a.At, b.At), cmp.Compare(a.Index, b.Index))
		})
		entries = entries[max(0, len(entries)-timeline.MaxEntries):]
	}
	out := []*api.EventView{}
	for _, m := range entries {
		out = append(out, wording.Event(m, snapshot.Text(), snapshot.NodeName))
	}
	return out
}

// launchEvents returns a job's most recent launches, oldest first, up to timeline.MaxEntries.
func launchEvents(snapshot *fsm.Snapshot, job *api.Job) (out []*model.TimelineEntry) {
	add := func(e model.Event) {
		m := e.TimelineEntry()
		out = append(out, &m)
	}
	if e, ok := launch.SkippedEvent(job); ok {
		add(e)
	}
	snapshot.Launches().Each(job.Name, func(child string) bool {
		versions := snapshot.Versions(child)
		add(launch.LaunchedEvent(versions[len(versions)-1]))
		return len(out) < timeline.MaxEntries
	})
	slices.Reverse(out)
	return out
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
