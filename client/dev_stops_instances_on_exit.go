package client

import (
	"time"

	"cube/api"
)

// close initiates shutdown. If Config.Dev is set, it tells all instances to stop and returns the maximum time to wait
// for them.
func (r *runner) close() time.Duration {
	r.closing = true
	if !r.c.cfg.Dev {
		return 0
	}
	const margin = 15 * time.Second // Give the drivers extra time to kill and remove instances on a busy machine.
	longest := time.Duration(0)
	for _, a := range r.allocs {
		_, timeout := r.killSettings(a)
		if len(a.Hooks) > 0 {
			timeout *= 2 // Sidecars only begin stopping after the main instance has exited, so allow twice as long.
		}
		longest = max(longest, timeout)
		r.handle(a, evStop{Reason: api.NewReason(api.ReasonAgentStopped)})
	}
	return longest + margin
}

// idle reports whether all instances have terminated and been removed.
func (r *runner) idle() bool {
	for _, a := range r.allocs {
		if a.Stage != stageTerminal || !a.isCleanedUp() {
			return false
		}
	}
	return true
}
