package scheduler

import (
	"cmp"
	"slices"

	"cube/api"
	"cube/api/reason"
)

// Every node that shares a volume sees the same files, so no single node can keep a second writer out. The instance
// that must write alone therefore waits until its predecessor has stopped, wherever that was.

// earlierWriter is a binding whose instance may still be running.
type earlierWriter struct {
	api.VolumeBinding
	suspect  string // the name of the node where it would run
	stopping bool   // that node works, so the wait ends by itself
}

// findEarlierWriter returns nil unless the task has to wait for the volume. A task that has no binding yet may belong
// to a renamed job, so it also waits for the stopped jobs of its namespace.
func (r *request) findEarlierWriter(volume string) *earlierWriter {
	if !r.job.WritesAlone(r.task, volume) {
		return nil
	}
	for _, b := range r.bound.bySlot[0] {
		if b.Volume == volume {
			return r.mayStillWrite(b)
		}
	}
	if api.HasOwnerInName(volume) { // Cube creates no shared volumes.
		return nil
	}
	for _, b := range r.view.state.AllVolumeBindings() {
		if b.Volume == volume && b.PassesTo(r.job, r.view.state.Job(b.Job)) {
			if w := r.mayStillWrite(b); w != nil {
				return w
			}
		}
	}
	return nil
}

func (r *request) mayStillWrite(b api.VolumeBinding) *earlierWriter {
	switch n := r.view.node(b.NodeID); {
	case !b.Shared:
		return r.forgottenWriter(b)
	case n == nil || n.Status != api.NodeReady || n.EngineDown() || n.Restored:
		return &earlierWriter{VolumeBinding: b, suspect: b.NodeName, stopping: reconnecting(n)}
	}
	if w := r.forgottenWriter(b); w != nil {
		return w
	}
	if b.Job == r.job.Name && b.Task == r.task.Name {
		return nil // Updates and drains stop the slot's own instance first.
	}
	for row := range r.view.state.JobRows(b.Job) {
		if row.Task == b.Task && row.Live() {
			return &earlierWriter{VolumeBinding: b, suspect: b.NodeName, stopping: true}
		}
	}
	return nil
}

// forgottenWriter looks for a node that the instance may have moved to after a restored snapshot was taken. Unless the
// volume is shared, a node that is down doesn't count: its copy is kept, and is a problem when it returns.
func (r *request) forgottenWriter(b api.VolumeBinding) *earlierWriter {
	if !b.Restored {
		return nil
	}
	for _, n := range r.view.nodes {
		if n.ID != b.NodeID && (n.Restored || n.Status == api.NodeInitializing) && n.Volume(b.Volume) != nil &&
			(b.Shared || reconnecting(n)) {
			return &earlierWriter{VolumeBinding: b, suspect: n.Name, stopping: reconnecting(n)}
		}
	}
	return nil
}

// reconnecting reports whether a node that has yet to account for its instances will soon be either ready or down.
func reconnecting(n *api.Node) bool { return n != nil && n.Status != api.NodeDown && !n.EngineDown() }

func (r *request) writerAdvice(instance string, w *earlierWriter) api.Reason {
	if w.stopping {
		return ""
	}
	id, _ := r.replacedNode(api.VolumeBinding{NodeID: w.NodeID, NodeName: w.NodeName})
	return reason.AwaitsWriter.New(instance, w.Volume, w.suspect, cmp.Or(id, w.NodeName))
}

// migrate returns the task's migrate block, with the order that its volumes allow. While a deployment is on hold, a
// drain also moves instances of the version before.
func (r *request) migrate() api.Migrate {
	m := r.task.Migrate
	if r.writesSharedAlone() || r.before != nil && r.before.writesSharedAlone() {
		m.Order = api.OrderStopFirst
	}
	return m
}

func (r *request) writesSharedAlone() bool {
	return slices.ContainsFunc(r.bound.bySlot[0], func(b api.VolumeBinding) bool {
		return b.Shared && r.job.WritesAlone(r.task, b.Volume)
	})
}
