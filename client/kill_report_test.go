package client

import (
	"context"
	"testing"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/client/driver"
)

// oomDriver reports the out-of-memory kills that a test sends to it.
type oomDriver struct {
	driver.Driver
	kills chan driver.Handle
}

func (d oomDriver) WatchOOM(ctx context.Context, survived func(driver.Handle, bool)) error {
	for {
		select {
		case h := <-d.kills:
			survived(h, false)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func TestSurvivedOOMIsReported(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		kills := make(chan driver.Handle)
		w.tune = func(c *Config) {
			c.NewDrivers = func(o driver.Owner) ([]driver.Driver, error) {
				return []driver.Driver{oomDriver{w.engine.Driver(o), kills}}, nil
			}
		}
		w.up()
		id := w.s.place(w.c.NodeID(), job(nil), 0)
		w.after(time.Second)
		const report = "one of its processes ran out of memory (limit 128 MiB)"
		kills <- w.only().Handle
		w.after(time.Minute) // becoming healthy must not erase the report
		w.wantMessage(id, 0, api.PhaseRunning, report)
		kills <- w.only().Handle
		w.after(10*time.Minute - time.Second)
		w.wantMessage(id, 0, api.PhaseRunning, report+", 2 times")
		w.after(2 * time.Second)
		w.wantMessage(id, 0, api.PhaseRunning, "")
	})
}

func TestKillAfterTimeoutIsReported(t *testing.T) {
	deaf := map[string]any{"ignore_signal": true}
	withSidecar := func(j *api.Job) {
		p := api.DefaultPart(api.KindSidecar, "proxy")
		p.Config = deaf
		j.Tasks[0].Parts = []api.TaskPart{p}
	}
	const report = "killed because it did not stop within kill_timeout (7s)"
	for want, j := range map[string]*api.Job{
		"stopped":                           job(nil),
		"stopped; " + report:                job(deaf),
		"stopped; sidecar proxy: " + report: job(nil, withSidecar),
	} {
		j.Tasks[0].KillTimeout = 7 * time.Second
		inWorld(t, func(t *testing.T, w *world) {
			w.up()
			id := w.s.place(w.c.NodeID(), j, 0)
			w.after(time.Second)
			w.s.stop(id)
			w.after(10 * time.Second)
			w.wantMessage(id, 0, api.PhaseComplete, want)
		})
	}
}

// The servers may not hear from the node before the next instance runs.
func TestPowerLossIsReportedAfterTheRestart(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		id := w.s.place(w.c.NodeID(), job(nil), 0)
		w.after(time.Second)
		w.down()
		w.engine.Kill(id, driver.Exit{Code: 255, KilledBy: reason.Rebooted})
		w.up()
		w.after(time.Minute)
		w.wantMessage(id, 1, api.PhaseRunning, "killed when the node rebooted without warning or lost power")

		w.after(time.Minute)
		w.engine.Kill(id, driver.Exit{Code: 3})
		w.after(time.Minute)
		if st := w.wantPhase(id, 2, api.PhaseRunning); reason.Has(st.Message, reason.Killed) {
			t.Errorf("a later crash is blamed on the power loss: %q", st.Message)
		}
	})
}

func TestFullNodeIsReportedAfterTheRestart(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		id := w.s.place(w.c.NodeID(), job(nil), 0)
		w.after(time.Second)
		w.engine.Kill(id, driver.Exit{Code: 137, Signal: 9, OOM: true, NodeRanOut: true})
		w.after(time.Minute)
		st := w.wantMessage(id, 1, api.PhaseRunning, "killed because the node ran out of memory")
		if !reason.NodeRanOut(st.Message) {
			t.Error("the hint would blame the task's limit")
		}
	})
}
