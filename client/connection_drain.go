package client

import (
	"context"
	"time"

	"cube/api"
)

const (
	// rotationDelay is the maximum time it takes other nodes to learn that an instance is stopping. It is twice the
	// maximum delay for routing updates on a busy server.
	rotationDelay = 2 * time.Second
	// countInterval is how often a stopping instance's connections are counted. Each change in the count causes a Raft
	// write.
	countInterval = time.Second
)

// evCounted reports how many connections a stopping instance has left.
type evCounted struct {
	Open int
	Err  error
}

// stopGracefully stops the allocation once its shutdown delay has elapsed and its connections have drained. The servers
// have already taken it out of rotation. The wait ends at StopAt, or earlier if no connections remain.
func (a *allocation) stopGracefully(p *policy, reason api.Reason, now time.Time) {
	delay := p.shutdownDelay()
	if a.Status.Health == api.HealthUnhealthy {
		delay = 0
	}
	if p == nil || p.Drain <= delay || !a.WasHealthy || !a.mayDelayStop() {
		a.stopAfter(delay, reason, now)
		return
	}
	message := api.NewReason(api.ReasonLeavingRotation)
	if delay > 0 {
		message = api.NewReason(api.ReasonShutdownDelay, formatDuration(delay))
	}
	a.StopAt = now.Add(p.Drain)
	a.CountAt = now.Add(max(delay, rotationDelay))
	a.setStatus(func(s *api.AllocationStatus) { s.Health, s.Message = api.HealthUnknown, message })
	a.requestStop(reason)
}

// draining reports whether the instance is waiting for its connections to close.
func (a *allocation) draining(now time.Time) bool {
	return a.Stage == stageStopping && !a.CountAt.IsZero() && a.Due.Equal(a.StopAt) && now.Before(a.StopAt)
}

// counted handles the result of a connection count. If the connections can't be counted, the instance waits until its
// deadline.
func (a *allocation) counted(e evCounted, now time.Time) {
	a.counting = false
	a.CountAt = now.Add(countInterval)
	switch {
	case !a.draining(now) || e.Err != nil:
	case e.Open == 0:
		a.setStatus(func(s *api.AllocationStatus) { s.Message = api.NewReason(api.ReasonLeavingRotation) })
		a.stopNow(a.StopReason)
	default:
		a.setStatus(func(s *api.AllocationStatus) { s.Message = api.NewReason(api.ReasonConnectionsLeft, e.Open) })
	}
}

// advanceDrain counts a draining instance's connections when the next count is due. Unlike other driver calls, this
// call doesn't prevent the instance from being stopped if it hangs.
func (r *runner) advanceDrain(a *allocation, now time.Time) {
	if !a.draining(now) || a.counting || r.drivers[a.Driver] == nil {
		return
	}
	if now.Before(a.CountAt) {
		r.wakeAt(a, a.CountAt)
		return
	}
	a.counting = true
	d, ref, handle, ports := r.drivers[a.Driver], a.ref(), a.Instance, a.Ports
	ctx, cancel := context.WithDeadline(r.calls, a.StopAt)
	r.ops.Go(func() {
		defer cancel()
		open, err := d.Connections(ctx, handle, ports)
		if err != nil {
			r.log.Debug("failed to count connections for draining instance", "error", err)
		}
		r.post(func() { r.send(ref, evCounted{Open: open, Err: err}) })
	})
}
