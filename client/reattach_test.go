package client

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"cube/api"
	"cube/client/driver"
)

func TestAdopt(t *testing.T) {
	p := &policy{Restart: api.DefaultRestart(), MinHealthy: time.Hour}
	look := with(run(2), func(a *allocation) { a.Stage = stageUnknown })
	in := func(restarts uint32, running bool, change ...func(*driver.Instance)) driver.Instance {
		i := driver.Instance{Handle: driver.Handle{Key: driver.Key{Allocation: 7, Restarts: restarts},
			Data: fmt.Sprint("i", restarts)},
			Job: "web", Task: "web", Version: 1, Running: running, StartedAt: at(0)}
		if !running {
			i.Exit = &driver.Exit{Code: 3, FinishedAt: at(5)}
		}
		for _, c := range change {
			c(&i)
		}
		return i
	}
	other := func(i *driver.Instance) { i.Version = 9 }
	for _, c := range []struct {
		name     string
		known    *allocation
		found    []driver.Instance
		stage    stage
		restarts uint32
		run      string
		old      int
	}{
		{"it runs", &look, []driver.Instance{in(2, true)}, stageRunning, 2, "i2", 0},
		{"exited", &look, []driver.Instance{in(2, false)}, stagePending, 3, "", 1},
		{"missing", &look, nil, stagePending, 3, "", 0},
		{"leftover previous instance", &look, []driver.Instance{in(1, false), in(2, true)}, stageRunning, 2, "i2", 1},
		{"newer than the state file", &look, []driver.Instance{in(3, true)}, stageRunning, 3, "i3", 0},
		{"different version", &look, []driver.Instance{in(2, true, other)}, stagePending, 3, "", 1},
		{"different task", &look, []driver.Instance{in(2, true, func(i *driver.Instance) { i.Task = "db" })},
			stagePending, 3, "", 1},
		{"the state file is lost", nil, []driver.Instance{in(4, false), in(5, true)}, stageRunning, 5, "i5", 1},
		{"the state file is lost, and it has ended", nil, []driver.Instance{in(5, false)}, stagePending, 6, "", 1},
		{"wanted gone", ptr(with(look, func(a *allocation) { a.StopReason = "stopped" })),
			[]driver.Instance{in(2, true)}, stageStopping, 2, "i2", 0},
		{"stopped and missing", ptr(with(look, func(a *allocation) { a.StopReason = "stopped" })), nil,
			stageTerminal, 3, "", 0},
		{"already terminal", ptr(with(run(2), func(a *allocation) { a.finish(api.PhaseFailed, ""); a.Old = nil })),
			[]driver.Instance{in(2, true)}, stageTerminal, 2, "", 1},
	} {
		a := adopt(c.known, 7, c.found, p, at(10))
		if a.Stage != c.stage || a.Status.Restarts != c.restarts || a.Instance.Data != c.run || len(a.Old) != c.old ||
			a.Job == "" && len(c.found) > 0 {
			t.Errorf("%s: stage %d, %d restarts, runs %q, old %v; want stage %d, %d restarts, runs %q, %d old", c.name,
				a.Stage, a.Status.Restarts, a.Instance.Data, a.Old, c.stage, c.restarts, c.run, c.old)
		}
	}
}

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
		w.after(time.Hour)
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
		w.engine.Break("")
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
		w.engine.Break("")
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
