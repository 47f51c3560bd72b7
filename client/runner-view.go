package client

import (
	"cmp"
	"context"
	"math"

	"cube/api"
	"cube/client/driver"
	"cube/client/instance"
)

// view is a copy of an allocation's or hook's state for use outside the runner's goroutine.
type view struct {
	id        string // user-facing allocation ID
	namespace string
	driver    driver.Driver // nil if the driver is not enabled
	instance  driver.Handle // zero if no instance is running
	nextRun   uint64        // nextRun identifies the next run to start; see driver.Key.Run.
	terminal  bool
	hold      hold            // nil unless a feature keeps the allocation still
	changed   <-chan struct{} // closed when the allocation changes
}

// view returns the current state of an allocation or of one of its hooks.
func (r *runnerHandle) view(ctx context.Context, id api.ID, hook string) (v view, err error) {
	found, known := false, true
	err = r.postAndWait(ctx, func(r *runner) {
		v.id = r.text.Format(id)
		a := r.allocs[id]
		if a == nil {
			return
		}
		found = true
		v.namespace = api.NamespaceOf(a.Job())
		v.terminal = a.Ended()
		v.hold = r.holdOf(a)
		subject := a.State()
		if hook != "" {
			subject, known = r.latestHook(a, hook)
		}
		v.nextRun = subject.Key().Run()
		switch {
		case v.terminal:
			v.nextRun = math.MaxUint64
		case subject.HasInstance(), subject.Ended(), subject.Stage == instance.StageCleanup:
			v.nextRun++
		}
		if subject.Stage == instance.StageRunning {
			v.instance = subject.Instance
		}
		v.driver = r.driverOf(a)
		v.changed = r.watch(id)
	})
	if err == nil && !known {
		err = api.Errorf(api.CodeNotFound, "allocation %.8s has no sidecar or hook named %.80q",
			v.id, hook)
	}
	if err == nil && !found {
		err = api.Errorf(api.CodeNotFound, "allocation %s not found on node %s", v.id, r.cfg.NodeName)
	}
	return v, err
}

// holderOf returns whose share an allocation's streams count toward. That is its namespace, except for a console whose
// session arrives before its assignment. Such a console gets a share of its own.
func (r *runnerHandle) holderOf(ctx context.Context, id api.ID) string {
	v, _ := r.view(ctx, id, "")
	return cmp.Or(v.namespace, v.id)
}

// latestHook returns the latest run of the named hook, or an empty state if the hook has not run yet. The second
// result is false if the task has no such hook.
func (r *runner) latestHook(a *instance.Allocation, name string) (latest instance.State, known bool) {
	known = r.policy(a).HookKind(name) != ""
	latest.Of = a.Status().Restarts
	for _, h := range a.Hooks() {
		if h.Part() == name && (latest.ID == 0 || h.Of() > latest.Of) {
			latest, known = h.State(), true
		}
	}
	return latest, known
}

// awaitResume waits for the end of the hold that the view has seen, if any.
func (v view) awaitResume(ctx context.Context) {
	if v.hold != nil {
		v.hold.Wait(ctx)
	}
}
