package client

import (
	"context"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/internal/lib/signal"
)

// killShown is how long an instance's status mentions a kill. After that, only the timeline does.
const killShown = 10 * time.Minute

// killReport describes the recent kills in an allocation that an exit status doesn't explain. It is part of every
// status message until it expires, because the servers may only receive the last of several updates.
type killReport struct {
	Cause api.Reason
	Times int
	Until time.Time
}

// evKilled reports a kill in any of an allocation's containers.
type evKilled struct{ Cause api.Reason }

// appendTo returns the status message with this report in place of any earlier one.
func (k killReport) appendTo(message api.Reason) api.Reason {
	var report api.Reason
	if k.Times > 0 {
		report = api.NewReason(api.ReasonKilled, k.Times, k.Cause)
	}
	if api.HasReason(message, api.ReasonKilled) {
		message = api.WithoutReason(message, api.ReasonKilled)
	}
	return api.JoinReasons(api.LimitReason(message, api.MaxStatusMessage-len(report)), report)
}

func (a *allocation) recordKill(cause api.Reason, now time.Time) {
	if a.Stage == stageTerminal {
		return // the servers accept no further status
	}
	if cause != a.Kills.Cause {
		a.Kills = killReport{Cause: cause}
	}
	a.Kills.Times++
	a.Kills.Until = now.Add(killShown)
	a.setStatus(func(*api.AllocationStatus) {})
}

// killExpiry returns when to remove the kill report from the status, or the zero time if it stays.
func (a *allocation) killExpiry() time.Time {
	if a.Stage == stageTerminal {
		return time.Time{}
	}
	return a.Kills.Until
}

func (a *allocation) forgetKills() {
	a.Kills = killReport{}
	a.setStatus(func(*api.AllocationStatus) {})
}

// reportKill records a kill in the container identified by ref. The servers only see the main allocation.
func (r *runner) reportKill(ref instanceRef, cause api.Reason) {
	container := r.find(ref)
	if container == nil {
		return
	}
	if ref.Part != "" {
		cause = container.hookReason(cause)
	}
	r.send(instanceRef{ID: ref.ID}, evKilled{Cause: cause})
}

// stopInstance stops an instance and reports if it had to be killed. It must not be called on the runner goroutine.
func (r *runner) stopInstance(d driver.Driver, h driver.Handle, signal string, timeout time.Duration) error {
	killed, err := d.Stop(r.calls, h, signal, timeout)
	if killed {
		r.post(func() { r.reportKill(refOf(h.Key), api.NewReason(api.ReasonKillTimeout, timeout)) })
	}
	return err
}

// watchOOM reports the out-of-memory kills that instances survive, until ctx is done.
func (r *runner) watchOOM(ctx context.Context, d driver.OOMWatcher) {
	for ctx.Err() == nil {
		err := d.WatchOOM(ctx, func(h driver.Handle) { r.post(func() { r.survivedOOM(refOf(h.Key)) }) })
		r.log.Debug("stopped watching for out-of-memory kills", "error", err) // watchDriver warns about the driver
		signal.Pause(ctx, driverRetryDelay)
	}
}

func (r *runner) survivedOOM(ref instanceRef) {
	a := r.allocs[ref.ID]
	if a == nil {
		return
	}
	p := r.policy(a)
	if ref.Part != "" {
		p = p.hook(ref.Part)
	}
	var limit int64
	if p != nil {
		limit = p.Memory
	}
	r.reportKill(ref, api.NewReason(api.ReasonChildMemory, limit))
}
