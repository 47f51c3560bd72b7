package client

import (
	"testing"
	"time"

	"cube/api"
)

// If "ready" could not be sent, it must not be sent again after the next registration.
func TestReadyBelongsToRegistration(t *testing.T) {
	o := newOutbox()
	o.setReady(true)
	p := o.take()
	o.putBack(p)
	if p = o.take(); !p.ready {
		t.Error("the unsent ready flag was lost")
	}
	o.setReady(false) // the node registers again while the report is in flight
	o.putBack(p)
	if o.take().ready {
		t.Error("the ready flag of an earlier registration was resent")
	}
}

func TestWhenStatusesAreDue(t *testing.T) {
	leaving := api.AllocationStatus{Phase: api.PhaseRunning, Message: api.NewReason(api.ReasonLeavingRotation)}
	for _, c := range []struct {
		status        api.AllocationStatus
		spacing, want time.Duration
	}{
		{leaving, 0, 0},
		{leaving, time.Second, leavingDelay},
		{api.AllocationStatus{Phase: api.PhasePreparing}, 0, startingDelay},
		{api.AllocationStatus{Phase: api.PhaseRunning}, time.Second, time.Second},
		{api.AllocationStatus{Phase: api.PhaseRunning, Health: api.HealthUnhealthy}, time.Second, 0},
		{api.AllocationStatus{Phase: api.PhaseRunning, FinishedAt: 1}, time.Second, 0},
		{api.AllocationStatus{Phase: api.PhaseFailed}, time.Second, 0},
		{api.AllocationStatus{Phase: api.PhasePreparing, Restarts: 1, Message: "exited"}, time.Second, 0},
	} {
		o, now := newOutbox(), time.Now()
		o.space(now, c.spacing)
		o.put(c.status, now)
		if got := o.due(now).Sub(now); got != c.want {
			t.Errorf("%+v is due after %s", c, got)
		}
	}
}
