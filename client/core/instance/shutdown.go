package instance

import (
	"slices"
	"time"

	"cube/api"
	"cube/api/reason"
)

// ShuttingDown means that the machine is about to go down. It begins a restart, and the caller must hold back the next
// start. Sending it again does nothing.
type ShuttingDown struct{}

func (ShuttingDown) apply(a *State, p *Policy, now time.Time) {
	if a.Stage == StagePending && a.runsPrestart() {
		a.restartExcused(reason.NodeStopping.New(), time.Time{})
		a.recordKill(reason.NodeShutdown.New(), now)
		return
	}
	if a.Stage != StageRunning {
		return
	}
	if p != nil && p.RunsOnce {
		a.interrupt(reason.NodeShutdown.New())
		return
	}
	delay := p.shutdownDelay()
	drains := p != nil && p.Drain > 0
	if drains && a.WasHealthy {
		delay = max(delay, rotationDelay)
	}
	a.RemoveAt = now.Add(delay)
	a.restartRunning(reason.NodeStopping.New())
	// The servers may not get a status before the next run. A kill report keeps the cause in later messages.
	a.recordKill(reason.NodeShutdown.New(), now)
}

func (a *State) runsPrestart() bool {
	return slices.ContainsFunc(a.Hooks, func(h State) bool {
		return h.Kind == api.KindPrestart && a.currentHook(&h) && h.Stage == StageRunning
	})
}

// MayHaveProcesses reports whether one of the allocation's containers may be running, or a poststop hook is to come.
func (a *Allocation) MayHaveProcesses() bool {
	active := func(s State) bool {
		mayBeRunning := s.Stage != StageExited && s.HasInstance()
		return mayBeRunning || s.waitsForOld() || s.Stage == StageCleanup
	}
	return active(a.s) || slices.ContainsFunc(a.s.Hooks, active)
}
