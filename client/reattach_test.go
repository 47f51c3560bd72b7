package client

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"cube/api"
	"cube/client/core/runner"
	"cube/client/driver"
)

func TestAgentRestartAdoptsInstances(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		id := w.s.place(w.c.NodeID(), job(nil), 0)
		w.after(time.Second)
		w.engine.Kill(id, driver.Exit{Code: 1})
		w.after(2*time.Second + api.DefaultMinHealthyTime)
		w.wantPhase(id, 1, api.PhaseRunning)
		before, node, seq := w.only(), w.c.NodeID(), w.s.status(id).Seq
		w.down()
		w.after(time.Minute)
		w.up()
		w.after(time.Second)
		if w.c.NodeID() != node {
			t.Errorf("node ID = %s, want %s", w.c.NodeID(), node)
		}
		if i := w.only(); i != before {
			t.Errorf("after the restart got %+v, want %+v", i, before)
		}
		if st := w.wantPhase(id, 1, api.PhaseRunning); st.Seq != seq {
			t.Errorf("status %d was reported, though nothing changed since %d", st.Seq, seq)
		}
		// The backoff carries over the agent restart. If it had been reset, it would expire after one second.
		w.engine.Kill(id, driver.Exit{Code: 1})
		w.after(1500 * time.Millisecond)
		w.wantPhase(id, 2, api.PhasePending)
		w.after(time.Second)
		w.wantPhase(id, 2, api.PhaseRunning)
	})
}

func TestExitsWhileAgentIsDown(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		service := w.s.place(w.c.NodeID(), job(map[string]any{"run_for": "30s", "exit_code": 2}), 0)
		batch := w.s.place(w.c.NodeID(), job(map[string]any{"run_for": "30s"}, batchJob, named("batch")), 0)
		w.after(time.Second)
		w.down()
		w.after(time.Minute)
		w.up()
		w.after(100 * time.Millisecond)
		if st := w.wantPhase(service, 1, api.PhasePending); st.ExitCode != 2 {
			t.Errorf("its end is reported as %+v", st)
		}
		w.wantPhase(batch, 0, api.PhaseComplete)
		w.after(2 * time.Second)
		w.wantPhase(service, 1, api.PhaseRunning)
	})
}

func TestStartsWaitForServers(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		crashed := w.s.place(w.c.NodeID(), job(nil), 0)
		runs := w.s.place(w.c.NodeID(), job(nil), 1)
		w.after(time.Second)
		w.down()
		w.engine.Kill(crashed, driver.Exit{Code: 1})
		w.s.shut("s1")
		w.s.shut("s2")
		w.up()
		w.after(runner.ServerWait - time.Second)
		if all, running := w.engine.Count(); all != 1 || running != 1 {
			t.Errorf("%d instances, %d running; want the adopted one alone", all, running)
		}
		w.s.open("s2")
		w.after(10 * time.Second)
		w.wantPhase(crashed, 1, api.PhaseRunning)
		w.wantPhase(runs, 0, api.PhaseRunning)
	})
}

// An agent has lost its state and finds an instance that must stop. The servers accept the final status even though
// they have seen higher sequence numbers than this agent knows about.
func TestLostStateAndStop(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		id := w.s.place(w.c.NodeID(), job(nil), 0)
		w.after(time.Second)
		for range 3 {
			w.engine.Kill(id, driver.Exit{Code: 1})
			w.after(10 * time.Second)
		}
		w.wantPhase(id, 3, api.PhaseRunning)
		w.down()
		if err := os.Remove(filepath.Join(w.dir, "client", "state.db")); err != nil {
			t.Fatal(err)
		}
		w.s.stop(id)
		w.up()
		w.after(10 * time.Second)
		w.wantCount(0)
		w.wantPhase(id, 3, api.PhaseComplete)
	})
}

// An allocation is created and stopped while the agent is down. It ends without waiting for the engine, which is also
// down. Otherwise, the job could never run again.
func TestStoppedBeforeStartWithEngineDown(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		w.after(time.Second)
		w.down()
		id := w.s.place(w.c.NodeID(), job(nil), 0)
		w.s.stop(id)
		w.engine.Break("the engine is down")
		w.up()
		w.after(10 * time.Second)
		w.wantPhase(id, 0, api.PhaseComplete)
		w.engine.Recover()
		w.after(time.Minute)
		w.wantCount(0)
	})
}

func TestEngineDownAtStart(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		id := w.s.place(w.c.NodeID(), job(nil), 0)
		w.after(time.Second)
		before := w.only()
		w.down()
		w.engine.Break("the engine is down")
		w.up()
		w.after(time.Minute)
		if i := w.s.node(w.c.NodeID()).Drivers["fake"]; i.Healthy || i.Reason != "the engine is down" {
			t.Errorf("the driver is registered as %+v", i)
		}
		w.engine.Recover()
		w.after(time.Minute)
		if i := w.s.node(w.c.NodeID()).Drivers["fake"]; !i.Healthy {
			t.Errorf("the driver is registered as %+v", i)
		}
		if i := w.only(); i != before {
			t.Errorf("got %+v, want %+v", i, before)
		}
		w.wantPhase(id, 0, api.PhaseRunning)
		w.engine.Kill(id, driver.Exit{Code: 1})
		w.after(5 * time.Second)
		w.wantPhase(id, 1, api.PhaseRunning)
	})
}

func TestInstancesFollowNewAddress(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		j := job(nil, withoutRestarts)
		web := w.s.place(w.c.NodeID(), j, 0, api.PortBinding{Label: "http", Host: 20000})
		worker := w.s.place(w.c.NodeID(), j, 1)
		w.after(time.Second)
		w.tune = func(c *Config) { c.Address = "10.0.0.2" }
		for range 2 {
			w.down()
			w.up()
			w.after(time.Second)
			w.wantPhase(web, 1, api.PhaseRunning)
			w.wantPhase(worker, 0, api.PhaseRunning)
			w.wantCount(2)
		}
	})
}
