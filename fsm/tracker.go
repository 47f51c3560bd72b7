package fsm

import (
	"slices"

	"cube/api"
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

// RescheduleHistory returns the history that the scheduler needs to replace a terminal allocation. It is empty if the
// allocation does not exist.
func (s *Snapshot) RescheduleHistory(id api.ID) model.RescheduleHistory {
	last, ok := s.allocations.get(id)
	if !ok {
		return model.RescheduleHistory{}
	}
	row, _ := s.allocations.trackers.Get(tracker{id: id})
	history := model.RescheduleHistory{Tracker: row.RescheduleTracker, PlacedAt: last.createdAt,
		EndedAt: last.modifiedAt}
	for _, a := range slices.Backward(s.allocations.ofSlot(last.job, last.task, last.slot)) {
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
