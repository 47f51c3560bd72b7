package client

import (
	"testing"
	"time"

	"cube/api"
)

func TestUnchangedNodeDoesNotRegister(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		w.after(time.Hour)
		if n := len(w.s.registrations()); n != 1 {
			t.Fatalf("registered %d times within a quiet hour, want once", n)
		}
		n := w.s.registrations()[0].Node
		want := api.Resources{CPU: 3500, Memory: 8000, Disk: 10240}
		if n.Resources != want || n.Attributes["driver.fake"] != "true" || n.Attributes["kernel.name"] != "linux" ||
			n.Meta["rack"] != "r7" ||
			n.Incarnation != w.c.Incarnation() {
			t.Errorf("registered as %+v", n)
		}
		w.after(time.Second) // Otherwise a fingerprint is due at the same instant as the ping, and may report first.
		w.engine.Break("the engine is down")
		w.after(31 * time.Second)
		if n := len(w.s.registrations()); n != 2 || w.s.registrations()[1].Node.Drivers["fake"].Healthy {
			t.Errorf("registered %d times after the driver broke, want twice", n)
		}
		w.engine.Recover()
		w.after(6 * time.Second)
		if n := len(w.s.registrations()); n != 3 || !w.s.registrations()[2].Node.Drivers["fake"].Healthy {
			t.Errorf("registered %d times after the driver recovered, want 3", n)
		}
	})
}
