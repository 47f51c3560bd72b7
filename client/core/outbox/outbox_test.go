package outbox

import (
	"testing"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// If "ready" could not be sent, it must not be sent again after the next registration.
func TestReadyBelongsToRegistration(t *testing.T) {
	o := New()
	o.SetReady(true)
	p := o.Take()
	o.PutBack(p)
	p = o.Take()
	if !p.Ready {
		t.Error("the unsent ready flag was lost")
	}
	o.SetReady(false) // the node registers again while the report is in flight
	o.PutBack(p)
	if o.Take().Ready {
		t.Error("the ready flag of an earlier registration was resent")
	}
}

func TestWhenStatusesAreDue(t *testing.T) {
	leaving := model.AllocationStatus{Phase: api.PhaseRunning, Message: reason.LeavingRotation.New()}
	for _, c := range []struct {
		status        model.AllocationStatus
		spacing, want time.Duration
	}{
		{leaving, 0, 0},
		{leaving, time.Second, leavingDelay},
		{model.AllocationStatus{Phase: api.PhasePreparing}, 0, startingDelay},
		{model.AllocationStatus{Phase: api.PhaseRunning}, time.Second, time.Second},
		{model.AllocationStatus{Phase: api.PhaseRunning, Health: api.HealthUnhealthy}, time.Second, 0},
		{model.AllocationStatus{Phase: api.PhaseRunning, FinishedAt: 1}, time.Second, 0},
		{model.AllocationStatus{Phase: api.PhaseFailed}, time.Second, 0},
		{model.AllocationStatus{Phase: api.PhasePreparing, Restarts: 1, Message: "exited"}, time.Second, 0},
	} {
		o, now := New(), time.Now()
		o.SetSpacing(now, c.spacing)
		o.Put(c.status, now)
		if got := o.Due(now).Sub(now); got != c.want {
			t.Errorf("%+v is due after %s", c, got)
		}
	}
}
