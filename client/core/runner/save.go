package runner

import (
	"cube/client/core/instance"
	"cube/client/core/state"
)

// saveAllocation queues the allocation's state for the next flush.
func (r *Loop) saveAllocation(a *instance.Allocation) {
	if r.cfg.Saver == nil {
		return
	}
	v, err := state.Encode(new(a.State()))
	if err != nil {
		r.cfg.Log.Error("failed to save allocation state", "allocation", r.text.Format(a.ID()), "error", err)
		return
	}
	r.unsaved.SetAllocation(a.ID(), v)
}

// flush passes all unsaved changes to the saver.
func (r *Loop) flush() {
	if r.cfg.Saver != nil && !r.unsaved.Empty() {
		r.cfg.Saver.Put(&r.unsaved)
		r.unsaved = state.Changes{}
	}
}

// RewriteState repopulates state.db after it has been recreated. The caller must request all job versions again,
// because the runner does not keep their encoded form.
func (r *Loop) RewriteState() {
	for _, a := range r.allocs {
		r.saveAllocation(a)
	}
	for _, sp := range r.specs {
		sp.saved = false
	}
}
