package fsm

import (
	"slices"

	"cube/api"
	"cube/api/reason"
	"cube/fsm/rowtree"
	"cube/internal/model"
)

// tracker records how many times an instance was rescheduled before this allocation was placed. Most allocations have
// no tracker.
type tracker struct {
	id api.ID
	model.RescheduleTracker
}

func newTrackers() rowtree.Dense[tracker] {
	return rowtree.NewDense(func(a, b tracker) bool { return a.id < b.id })
}

// RescheduleHistory returns the history that the scheduler needs to replace an allocation. It is empty if the
// allocation does not exist.
func (s *Snapshot) RescheduleHistory(id api.ID) model.RescheduleHistory {
	last, ok := s.allocations.get(id)
	if !ok {
		return model.RescheduleHistory{}
	}
	row, _ := s.allocations.trackers.Get(tracker{id: id})
	history := model.RescheduleHistory{Tracker: row.RescheduleTracker, PlacedAt: last.createdAt,
		EndedAt: last.modifiedAt}
	slot := s.allocations.ofSlot(last.job, last.task, last.slot)
	history.DeniedNodes = s.deniedNodes(slot, &last)
	for _, a := range slices.Backward(slot) {
		failed := a.phase == api.PhaseFailed && a.failure.AvoidsNode() && a.desired == api.DesiredRun
		if !failed || a.version != last.version {
			continue
		}
		if node := s.names[a.node]; !slices.Contains(history.FailedNodes, node) {
			history.FailedNodes = append(history.FailedNodes, node)
		}
	}
	return history
}

// deniedNodes returns model.RescheduleHistory.DeniedNodes for one of a slot's allocations.
func (t *tables) deniedNodes(slot []allocation, last *allocation) (nodes []string) {
	for _, a := range slices.Backward(slot) {
		if a.id > last.id {
			continue
		}
		denied := a.failure == model.FailureImageDenied
		hasRun := a.started != 0 && !denied
		if hasRun || a.version != last.version {
			break
		}
		if reason.Has(t.messages(a.id).reason, reason.ReplacementRequested) {
			break
		}
		if denied {
			nodes = append(nodes, t.names[a.node])
		}
	}
	return nodes
}

func (w *writer) rescheduleTracker(t model.RescheduleTracker) {
	w.Varint(t.Since)
	w.Uvarint(uint64(t.Used))
	w.Uvarint(uint64(t.Streak))
}

func (r *reader) rescheduleTracker() model.RescheduleTracker {
	return model.RescheduleTracker{Since: r.Varint(), Used: r.Uvarint32(), Streak: r.Uvarint32()}
}

func (t *allocationTables) persistTrackers(k *snapshotWriter) {
	t.trackers.Scan(func(row tracker) bool {
		k.Uvarint(uint64(row.id))
		k.rescheduleTracker(row.RescheduleTracker)
		return k.row()
	})
}

func (s *state) restoreTracker(r *reader) {
	row := tracker{id: api.ID(r.Uvarint()), RescheduleTracker: r.rescheduleTracker()}
	if _, ok := s.allocations.get(row.id); !ok || row.RescheduleTracker == (model.RescheduleTracker{}) {
		r.Fail("allocation %d does not exist or has an empty reschedule history", row.id)
		return
	}
	s.allocations.trackers.Set(row)
}
