package client

import (
	"testing"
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
