package client

import (
	"time"

	"cube/client/instance"
)

// disconnected tells all allocations since when the node has been without servers.
func (r *runner) disconnected(since time.Time) {
	for _, a := range r.allocs {
		note(a, instance.Disconnected{Since: since})
		r.markDirty(a)
	}
}

// reconnected tells all allocations that the node is connected again. Timers don't fire while the machine is suspended,
// so some instances may still be running past their disconnect deadline. Those are stopped first.
func (r *runner) reconnected() {
	for _, a := range r.allocs {
		if at := a.DisconnectDeadline(r.policy(a)); !at.IsZero() && !time.Now().Before(at) {
			r.handle(a, instance.Tick{})
		}
		note(a, instance.Disconnected{})
	}
}
