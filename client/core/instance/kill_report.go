package instance

import (
	"slices"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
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

// Killed reports a kill in any of an allocation's containers.
type Killed struct{ Cause api.Reason }

// appendTo returns the status message with this report in place of any earlier one.
func (k killReport) appendTo(message api.Reason) api.Reason {
	var report api.Reason
	if k.Times > 0 {
		report = reason.Killed.New(k.Times, k.Cause)
	}
	if reason.Has(message, reason.Killed) {
		message = reason.Without(message, reason.Killed)
	}
	return reason.Join(reason.Limit(message, api.MaxStatusMessage-len(report)), report)
}

// endedEarlierRun reports whether the kill came from a stop of the node or its engine, which no program survives.
func (k killReport) endedEarlierRun() bool {
	return slices.ContainsFunc(
		[]reason.Plain{reason.Rebooted, reason.NodeShutdown, reason.EngineStopped, reason.EngineDied},
		func(stop reason.Plain) bool { return k.Cause == stop.New() })
}

func (a *State) recordKill(cause api.Reason, now time.Time) {
	if a.Stage == StageTerminal {
		return // the servers accept no further status
	}
	if cause != a.Kills.Cause {
		a.Kills = killReport{Cause: cause}
	}
	a.Kills.Times++
	a.Kills.Until = now.Add(killShown)
	a.setStatus(func(*model.AllocationStatus) {}) // setStatus adds a.Kills to the message.
}

// killExpiry returns when to remove the kill report from the status, or the zero time if it stays.
func (a *State) killExpiry() time.Time {
	if a.Stage == StageTerminal {
		return time.Time{}
	}
	return a.Kills.Until
}

func (a *State) forgetKills() {
	a.Kills = killReport{}
	a.setStatus(func(*model.AllocationStatus) {}) // setStatus removes the report from the message.
}
