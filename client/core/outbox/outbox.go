// Package outbox passes statuses from the runner to the session, and decides when they are due.
package outbox

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

// startingDelay is how long a "preparing" status is held back. Most instances start within this time, so the servers
// only have to commit one status instead of two.
const startingDelay = 250 * time.Millisecond

// leavingDelay is how long a "leaving rotation" status is held back from a busy server. The servers asked for the stop,
// so the status tells them little. An instance without connections has stopped by then.
const leavingDelay = 3 * time.Second

// maxReport is the maximum number of statuses in a report.
const maxReport = rpc.MaxReportStatuses

// Outbox holds the latest status of each allocation until the servers have acknowledged it. The runner adds statuses,
// and the current session sends them. Its methods are safe for concurrent use.
type Outbox struct {
	wake chan struct{} // signals that the next report may be due earlier

	mu          sync.Mutex // guards the fields below
	pending     map[api.ID]model.AllocationStatus
	urgent      bool // true if a pending status must be sent immediately
	failing     bool // a pending status takes an instance out of rotation, so it doesn't wait for spacedUntil
	busy        bool // the server has asked for spacing
	spacedUntil time.Time
	lazyAt      time.Time // when to send pending statuses that are not urgent
	ready       bool      // true if the node still needs to report that it is ready
	// registration is a generation counter. It ensures that a ready flag set for one registration is not sent after the
	// next registration has begun.
	registration uint64
}

// New returns an empty Outbox.
func New() *Outbox {
	return &Outbox{wake: make(chan struct{}, 1), pending: map[api.ID]model.AllocationStatus{}}
}

// Put queues s, replacing any pending status for the same allocation.
func (o *Outbox) Put(s model.AllocationStatus, now time.Time) {
	o.mu.Lock()
	o.pending[s.ID] = s
	switch {
	case s.Phase == api.PhasePreparing && s.Message == "":
		o.lazyAt = api.Earliest(o.lazyAt, now.Add(startingDelay))
	case o.busy && s.Phase == api.PhaseRunning && reason.Has(s.Message, reason.LeavingRotation):
		o.lazyAt = api.Earliest(o.lazyAt, now.Add(leavingDelay))
	default:
		o.urgent = true
		o.failing = o.failing || isFailure(s)
	}
	o.mu.Unlock()
	o.notify()
}

// isFailure reports whether a status may take an instance out of rotation.
func isFailure(s model.AllocationStatus) bool {
	exited := s.Phase == api.PhaseRunning && s.FinishedAt > s.StartedAt // The phase stays while hooks run.
	restarting := s.Restarts > 0 && s.Phase < api.PhaseRunning
	down := exited || restarting || s.Phase == api.PhaseFailed
	failsChecks := s.Health == api.HealthUnhealthy || s.Routing == model.RoutingStandby
	return down || failsChecks
}

// SetReady sets whether the next report marks the node as ready. It is called with false when a registration begins,
// and with true once all stale instances have stopped.
func (o *Outbox) SetReady(ready bool) {
	o.mu.Lock()
	o.ready = ready
	if !ready {
		o.registration++
	}
	o.mu.Unlock()
	if ready {
		o.notify()
	}
}

func (o *Outbox) notify() {
	select {
	case o.wake <- struct{}{}:
	default:
	}
}

// Due returns when to send the next report, or zero if there is nothing to send.
func (o *Outbox) Due(now time.Time) time.Time {
	o.mu.Lock()
	defer o.mu.Unlock()
	at := o.lazyAt
	switch {
	case o.urgent || o.ready:
		at = now
	case len(o.pending) == 0:
		return time.Time{}
	}
	if !o.failing && at.Before(o.spacedUntil) {
		return o.spacedUntil
	}
	return at
}

// SetSpacing applies the spacing that the server has asked for in its answer to the report that was sent at the given
// time.
func (o *Outbox) SetSpacing(sent time.Time, spacing time.Duration) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.spacedUntil, o.busy = sent.Add(spacing), spacing > 0
}

// Report is the payload of a single report.
type Report struct {
	Statuses     []model.AllocationStatus
	Ready        bool
	registration uint64
}

// Take removes and returns up to maxReport statuses, oldest allocation first. The ready flag is only included once the
// outbox has been drained.
func (o *Outbox) Take() Report {
	o.mu.Lock()
	defer o.mu.Unlock()
	statuses := slices.Grow([]model.AllocationStatus(nil), len(o.pending))
	for _, s := range o.pending {
		statuses = append(statuses, s)
	}
	slices.SortFunc(statuses, func(a, b model.AllocationStatus) int { return cmp.Compare(a.ID, b.ID) })
	o.urgent, o.lazyAt = false, time.Time{}
	o.failing = o.failing && len(statuses) > maxReport
	if len(statuses) > maxReport {
		statuses = statuses[:maxReport:maxReport]
		o.urgent = true // send the rest right after this report
	}
	for i := range statuses {
		delete(o.pending, statuses[i].ID)
	}
	c := Report{Statuses: statuses, Ready: o.ready && len(o.pending) == 0, registration: o.registration}
	if c.Ready {
		o.ready = false
	}
	return c
}

// PutBack requeues content that could not be sent. Newer statuses take precedence.
func (o *Outbox) PutBack(c Report) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, s := range c.Statuses {
		if newer, ok := o.pending[s.ID]; !ok || newer.Seq < s.Seq {
			o.pending[s.ID] = s
		}
	}
	o.urgent = o.urgent || len(c.Statuses) > 0
	o.failing = o.failing || slices.ContainsFunc(c.Statuses, isFailure)
	if c.Ready && c.registration == o.registration {
		o.ready = true
	}
}

// Drop discards any pending status for a deleted allocation.
func (o *Outbox) Drop(id api.ID) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.pending, id)
}

// Woken returns a channel that signals that the next report may be due earlier.
func (o *Outbox) Woken() <-chan struct{} { return o.wake }
