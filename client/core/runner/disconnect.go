package runner

import (
	"time"

	"cube/client/core/instance"
)

// Disconnected tells all allocations since when the node has been without servers.
func (r *Loop) Disconnected(since time.Time) {
	for _, a := range r.allocs {
		note(a, instance.Disconnected{Since: since})
		r.MarkDirty(a)
	}
}

// Reconnected tells all allocations that the node is connected again. Timers don't fire while the machine is suspended,
// so some instances may still be running past their disconnect deadline. Those are stopped first.
func (r *Loop) Reconnected() {
	for _, a := range r.allocs {
		if at := a.DisconnectDeadline(r.Policy(a)); !at.IsZero() && !time.Now().Before(at) {
			r.Step(a, instance.Tick{})
		}
		note(a, instance.Disconnected{})
	}
}
