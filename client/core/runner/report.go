package runner

import (
	"slices"
	"time"

	"cube/api"
	"cube/client/core/instance"
	"cube/internal/model"
)

// Acknowledged records which statuses the servers have accepted. If an allocation is unknown to them, the node
// re-registers to find out whether to stop it.
func (r *Loop) Acknowledged(statuses []model.AllocationStatus, unknown []api.ID) {
	register := false
	for i := range statuses {
		s := &statuses[i]
		a := r.allocs[s.ID]
		if a == nil || a.Acked() >= s.Seq {
			continue
		}
		note(a, instance.Acknowledged{Seq: s.Seq})
		if slices.Contains(unknown, s.ID) && !a.Ended() {
			register = true
		}
		// For a live allocation, this isn't worth a disk write. The next agent repeats the status, which is harmless.
		if a.Ended() {
			r.saveAllocation(a)
		}
		r.retain(a)
	}
	if register {
		r.cfg.Resync()
	}
}

// ReportAll resends the status of every non-terminal allocation. The servers request this when their copy may be out of
// date.
func (r *Loop) ReportAll() {
	for _, a := range r.allocs {
		if !a.Ended() && a.Status().Seq > 0 {
			note(a, instance.Acknowledged{})
			r.cfg.Outbox.Put(a.Report(), time.Now())
		}
	}
}
