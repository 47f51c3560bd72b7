package runner

import (
	"cmp"
	"context"
	"math"

	"cube/api"
	"cube/client/core/instance"
	"cube/client/driver"
)

// View is a copy of an allocation's or hook's state for use outside the runner's goroutine.
type View struct {
	ID        string // user-facing allocation ID
	Namespace api.Root
	Driver    driver.Driver // nil if the driver is not enabled
	Instance  driver.Handle // zero if no instance is running
	NextRun   uint64        // NextRun identifies the next run to start; see driver.Key.Run.
	Terminal  bool
	pause     Pause           // nil unless a feature keeps the allocation still
	Changed   <-chan struct{} // closed when the allocation changes
}

// View returns the current state of an allocation or of one of its hooks.
func (r *Handle) View(ctx context.Context, id api.ID, hook string) (v View, err error) {
	found, known := false, true
	err = r.PostAndWait(ctx, func(r *Loop) {
		v.ID = r.text.Format(id)
		a := r.allocs[id]
		if a == nil {
			return
		}
		found = true
		v.Namespace = api.RootNamespaceOf(a.Job())
		v.Terminal = a.Ended()
		v.pause = r.PauseOf(a)
		subject := a.State()
		if hook != "" {
			subject, known = r.latestHook(a, hook)
		}
		v.NextRun = subject.Key().Run()
		switch {
		case v.Terminal:
			v.NextRun = math.MaxUint64
		case subject.HasInstance(), subject.Ended(), subject.Stage == instance.StageCleanup:
			v.NextRun++
		}
		if subject.Stage == instance.StageRunning {
			v.Instance = subject.Instance
		}
		v.Driver = r.Driver(a)
		v.Changed = r.Watch(id)
	})
	if err == nil && !known {
		err = api.Errorf(api.CodeNotFound, "allocation %.8s has no sidecar or hook named %.80q",
			v.ID, hook)
	}
	if err == nil && !found {
		err = api.Errorf(api.CodeNotFound, "allocation %s not found on node %s", v.ID, r.cfg.NodeName)
	}
	return v, err
}

// HolderOf returns whose share an allocation's streams count toward. That is its namespace, except for a console whose
// session arrives before its assignment. Such a console gets a share of its own.
func (r *Handle) HolderOf(ctx context.Context, id api.ID) api.Root {
	v, _ := r.View(ctx, id, "")
	return cmp.Or(v.Namespace, api.Root(v.ID))
}

// latestHook returns the latest run of the named hook, or an empty state if the hook has not run yet. The second
// result is false if the task has no such hook.
func (r *Loop) latestHook(a *instance.Allocation, name string) (latest instance.State, known bool) {
	known = r.Policy(a).HookKind(name) != ""
	latest.Of = a.Status().Restarts
	for _, h := range a.Hooks() {
		if h.Part() != name {
			continue
		}
		if latest.ID == 0 || h.MainRun() > latest.Of {
			latest, known = h.State(), true
		}
	}
	return latest, known
}

// AwaitResume waits for the end of the pause that the view has seen, if any.
func (v View) AwaitResume(ctx context.Context) {
	if v.pause != nil {
		v.pause.Wait(ctx)
	}
}
