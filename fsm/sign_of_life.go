package fsm

import (
	"time"

	"cube/api"
	"cube/internal/model"
)

const (
	// SignOfLifeInterval is how often the leader commits a RecordSignOfLife, if the cluster reports to anybody.
	SignOfLifeInterval = 20 * time.Second
	// shortestOutage leaves time for an election, or for the restart of the only server.
	shortestOutage = SignOfLifeInterval + 25*time.Second
)

// signOfLife is the latest RecordSignOfLife.
type signOfLife struct {
	At      time.Time
	Term    uint64
	Planned bool `json:",omitempty"`
}

// RecordSignOfLife proves that the leader can write. If the previous one is from another term and long ago, it queues a
// notification about the time without a leader. Within one term, a gap only means that the clock has jumped.
type RecordSignOfLife struct {
	Term uint64
	// Planned is set if so many servers are about to reboot that the others will have no quorum.
	Planned bool `json:",omitempty"`
}

func (b *RecordSignOfLife) apply(s *state, _ string) Result {
	last := s.notifications.Alive
	s.notifications.Alive = signOfLife{s.time(), b.Term, b.Planned}
	limit := shortestOutage
	if last.Planned {
		limit = api.RebootTime
	}
	newTerm := !last.At.IsZero() && last.Term != b.Term
	if gap := s.time().Sub(last.At); newTerm && gap > limit {
		s.queueNotification(model.Notification{Event: api.NotifyProblem, Outage: gap})
	}
	return s.done()
}
