package api

import (
	"maps"
	"slices"
)

// Reloadable reports whether the task has files that can change while an instance is running.
func (t *Task) Reloadable() bool { return len(t.liveTemplates()) > 0 }

// NeedsReload reports whether an in-place update from task a to task b changes the files of a running instance. Such an
// update is called a reload. A reload can break the instance, so reloads are rolled out gradually.
func NeedsReload(a, b *Task) bool {
	return !slices.EqualFunc(a.liveTemplates(), b.liveTemplates(), func(x, y Template) bool {
		return x.Data == y.Data && maps.Equal(x.Secrets, y.Secrets)
	})
}

// liveTemplates returns the templates whose change mode is signal or noop, across all of the task's containers.
func (t *Task) liveTemplates() (live []Template) {
	add := func(list []Template) {
		for _, f := range list {
			if f.ChangeMode != ChangeRestart {
				live = append(live, f)
			}
		}
	}
	add(t.Templates)
	for i := range t.Parts {
		add(t.Parts[i].Templates)
	}
	return live
}

// Proven reports whether the instance is healthy and has finished its latest reload, if any. A rolling update waits for
// this condition before it proceeds. Routing only considers Health, so an instance keeps receiving requests during a
// reload.
func (r *AllocationRow) Proven() bool { return r.Health == HealthHealthy && !r.Reloading }
