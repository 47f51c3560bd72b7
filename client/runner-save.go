package client

import "cube/client/instance"

// saveAllocation queues the allocation's state for the next flush.
func (r *runner) saveAllocation(a *instance.Allocation) {
	if r.cfg.Saver == nil {
		return
	}
	v, err := encode(new(a.State()))
	if err != nil {
		r.cfg.Log.Error("failed to save allocation state", "allocation", r.text.Format(a.ID()), "error", err)
		return
	}
	r.unsaved.setAllocation(a.ID(), v)
}

// flush passes all unsaved changes to the saver.
func (r *runner) flush() {
	if r.cfg.Saver != nil && !r.unsaved.empty() {
		r.cfg.Saver.put(&r.unsaved)
		r.unsaved = stateChanges{}
	}
}

// rewriteState repopulates state.db after it has been recreated. The caller must request all job versions again,
// because the runner does not keep their encoded form.
func (r *runner) rewriteState() {
	for _, a := range r.allocs {
		r.saveAllocation(a)
	}
	for _, sp := range r.specs {
		sp.saved = false
	}
}
