package charts

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/model"
)

func (b *builder) mark(at time.Time, kind, task, text string) {
	if at.Unix() >= b.From {
		b.Marks = append(b.Marks, api.ChartMark{At: at.Unix(), Kind: kind, Task: task, Text: text})
	}
}

// markVersions reads both the versions and the timeline, because either may have forgotten what the other still has.
func (b *builder) markVersions(snapshot *fsm.Snapshot, job string) {
	submitted := map[uint64]time.Time{}
	for _, v := range snapshot.Versions(job) {
		if v.Parent != "" {
			return
		}
		submitted[v.Version] = v.SubmittedAt
	}
	for _, e := range snapshot.Timeline(job) {
		if e.Type == model.EventSubmitted {
			submitted[e.Version] = time.Unix(0, e.At)
		}
	}
	for _, version := range slices.Sorted(maps.Keys(submitted)) {
		b.mark(submitted[version], api.MarkDeployment, "", fmt.Sprintf("%s: version %d", job, version))
	}
}

// markEvents marks a job's versions, and the kills that nodes don't record.
func (b *builder) markEvents(snapshot *fsm.Snapshot, job string) {
	b.markVersions(snapshot, job)
	for _, e := range snapshot.Timeline(job) {
		view := wording.Event(e, snapshot.Text(), snapshot.NodeName)
		ended := e.Type == model.EventRestarted || e.Type == model.EventFailed
		killedByCheckOrMaxRun := ended && reason.Has(e.Detail, reason.CheckRestart, reason.MaxRun)
		killedAfterTimeout := e.Type == model.EventKilled && reason.Has(e.Detail, reason.KillTimeout)
		if killedByCheckOrMaxRun || killedAfterTimeout {
			b.mark(view.At, api.MarkKill, e.Task, view.Text)
		}
	}
}

func (b *builder) markKills(u *usageSeries, events []api.ChartMark) {
	for at, p := range u.points {
		if p.Kills < 1 {
			continue
		}
		text := cmp.Or(u.key.Part, u.task, "An instance") + " ran out of memory"
		if p.Kills > 1 {
			text += fmt.Sprintf(" %.0f times", p.Kills)
		}
		if u.task != "" && p.MemoryLimit > 0 {
			text += fmt.Sprintf(" (limit %s)", api.FormatMiB(int64(p.MemoryLimit)))
		}
		if b.Step > 60 {
			text += fmt.Sprintf(" within %d minutes of this time", b.Step/60)
		}
		// The exact time of the kill within the step is unknown. A deployment in the same step has probably caused it,
		// so don't put the mark before that deployment.
		when := at
		for _, m := range events {
			if m.Kind == api.MarkDeployment && m.At < at+b.Step {
				when = max(when, m.At)
			}
		}
		b.mark(time.Unix(when, 0), api.MarkKill, u.task, text)
	}
}
