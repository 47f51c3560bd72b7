package client

import (
	"errors"
	"testing"

	"cube/client/driver"
)

func TestFailedStartIsNotReportedAsStarted(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		broken := errors.New("broken")
		cfg := w.config()
		cfg.NewDrivers = func(driver.Owner) ([]driver.Driver, error) { return nil, broken }
		c, err := New(cfg)
		if err != nil {
			t.Fatal(err)
		}
		if err := c.Run(t.Context()); !errors.Is(err, broken) {
			t.Fatalf("got %v, want %v", err, broken)
		}
		select {
		case <-c.Started():
			t.Error("a client without drivers has started")
		default:
		}
		w.up()
		<-w.c.Started()
	})
}
