package loops

import (
	"cmp"
	"slices"

	"cube/api"
	"cube/api/wording"
	"cube/fsm"
	"cube/fsm/launch"
	"cube/fsm/timeline"
)

// Timeline returns a job's events, oldest first. For periodic and parameterized jobs, it includes their launches and
// the most recent skipped launch. Launch events aren't stored; they are derived from the child jobs.
func Timeline(snapshot *fsm.Snapshot, name string) []*api.EventView {
	entries := causesFirst(snapshot.Timeline(name))
	if job := snapshot.Job(name); job != nil && job.Launches() {
		entries = append(launchEvents(snapshot, job), entries...)
		slices.SortStableFunc(entries, func(a, b *api.TimelineEntry) int {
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
func launchEvents(snapshot *fsm.Snapshot, job *api.Job) (out []*api.TimelineEntry) {
	add := func(e api.Event) {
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
