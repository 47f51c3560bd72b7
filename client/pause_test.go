package client

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/client/workloads/health/probe"
	"cube/internal/lib/signal"
)

// pausingDriver records which instances are paused.
type pausingDriver struct {
	driver.Driver
	paused *sync.Map
}

func (d pausingDriver) Pause(_ context.Context, h driver.Handle) error {
	d.paused.Store(h, true)
	return nil
}

func (d pausingDriver) Resume(_ context.Context, h driver.Handle) error {
	d.paused.Delete(h)
	return nil
}

func (d pausingDriver) List(ctx context.Context) ([]driver.Instance, error) {
	all, err := d.Driver.List(ctx)
	for i := range all {
		_, all[i].Paused = d.paused.Load(all[i].Handle)
	}
	return all, err
}

func TestPause(t *testing.T) {
	static := []api.NodeVolume{{Name: "data", Path: t.TempDir()}}
	inWorld(t, func(t *testing.T, w *world) {
		var paused sync.Map
		count := func() (n int) {
			for range paused.Range {
				n++
			}
			return n
		}
		w.tune = func(c *Config) {
			c.Volumes = w.volumes(static...)
			c.NewDrivers = func(o driver.Owner) ([]driver.Driver, error) {
				return []driver.Driver{pausingDriver{w.engine.Driver(o), &paused}}, nil
			}
			c.Probe = func(ctx context.Context, _ *api.Check, _ probe.Target) string {
				signal.Pause(ctx, 900*time.Millisecond)
				return strings.Repeat("timeout", count())
			}
		}
		writer := job(nil, func(j *api.Job) {
			j.Tasks[0].Volumes = []api.VolumeRequest{{Name: "data", Source: "data", Destination: "/data",
				Access: api.AccessMultiWriter}}
			j.Tasks[0].Checks = []api.Check{webCheck(func(c *api.Check) {
				c.Interval = time.Second
				c.RestartAfter = 1
			})}
		})
		// during pauses the writers, and expects the event to resume them with the given error.
		during := func(writers int, want string, event func(cancel context.CancelCauseFunc)) {
			t.Helper()
			ctx, cancel := context.WithCancelCause(t.Context())
			defer cancel(nil)
			resume, err := w.c.pauses.PauseWriters(ctx, cancel, []string{"data"}, time.Minute)
			if err != nil || count() != writers {
				t.Fatalf("paused %d instances, want %d: %v", count(), writers, err)
			}
			event(cancel)
			w.after(20 * time.Second)
			if count() > 0 || !strings.Contains(fmt.Sprint(resume()), want) {
				t.Fatalf("%d instances are still paused; got %v, want %q", count(), context.Cause(ctx), want)
			}
		}
		w.up()
		first := w.s.place(w.c.NodeID(), writer, 0)
		w.s.place(w.c.NodeID(), job(nil, named("bystander")), 0)
		w.after(time.Minute)

		during(1, "max_pause", func(context.CancelCauseFunc) {
			w.s.place(w.c.NodeID(), writer, 1)
			w.after(50 * time.Second)
			w.wantCount(2)
		})
		w.wantCount(3)
		w.wantPhase(first, 0, api.PhaseRunning)
		during(2, "canceled", func(cancel context.CancelCauseFunc) { cancel(nil) })
		during(2, "was stopped", func(context.CancelCauseFunc) { w.s.stop(first) })
		during(1, "agent is stopping", func(context.CancelCauseFunc) { w.down() })

		paused.Store(w.instances()[0].Handle, true)
		w.up()
		if count() > 0 {
			t.Error("the agent hasn't resumed what a killed agent left paused")
		}
	})
}
