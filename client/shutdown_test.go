package client

import (
	"testing"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/internal/model"
)

const stoppedForReboot = "stopped for a reboot or shutdown of the node"

// shutDown begins a shutdown of the machine. The function that it returns waits for it, and stops the agent.
func (w *world) shutDown() (finish func() error) {
	done := make(chan error, 1)
	go func() { done <- w.c.StopForShutdown(w.Context()) }()
	return func() error {
		defer w.down()
		return <-done
	}
}

func TestRebootFollowsTheTaskFile(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		deaf := map[string]any{"ignore_signal": true}
		j := job(deaf, sidecar("proxy", deaf))
		j.Tasks[0].ShutdownDelay = time.Minute
		j.Tasks[0].KillTimeout = 2 * time.Minute
		w.up()
		id := w.s.place(w.c.NodeID(), j, 0)
		w.after(time.Minute)
		finish := w.shutDown()
		w.after(3*time.Minute - time.Second)
		w.wantMessage(id, 1, api.PhasePending, "the node is shutting down; "+stoppedForReboot)
		w.wantRuns("main 0", "proxy 0.0")
		w.after(2 * time.Minute)
		w.wantRuns("proxy 0.0")
		if err := finish(); err != nil {
			t.Error(err)
		}
		w.wantRuns()
		w.up()
		w.after(time.Second)
		w.wantRuns("main 1", "proxy 1.0")
	})
}

func TestRebootDuringSlowStarts(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		w.engine.SlowStarts(40 * time.Second)
		for slot := range uint32(20) {
			w.s.place(w.c.NodeID(), job(nil), slot)
		}
		w.after(10 * time.Second)
		began := time.Now()
		err := w.c.StopForShutdown(w.Context())
		if took := time.Since(began); err != nil || took < 29*time.Second || took > time.Minute {
			t.Errorf("the shutdown took %s, want the rest of one start: %v", took, err)
		}
		w.after(5 * time.Minute)
		w.wantRuns()
	})
}

func TestRebootIsNoFailure(t *testing.T) {
	never := restarts(api.Restart{Interval: time.Hour, Mode: api.RestartFail})
	for _, j := range []*api.Job{job(nil, never), job(nil, never, batchJob),
		job(nil, never, prestart("migrate", map[string]any{"run_for": "2m"}))} {
		inWorld(t, func(t *testing.T, w *world) {
			w.up()
			id := w.s.place(w.c.NodeID(), j, 0)
			w.after(time.Minute)
			if err := w.shutDown()(); err != nil {
				t.Error(err)
			}
			w.wantRuns()
			w.up()
			w.after(3 * time.Minute)
			w.wantMessage(id, 1, api.PhaseRunning, stoppedForReboot)
		})
	}
}

func TestRebootDoesNotRepeatAOneOffJob(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		id := w.s.place(w.c.NodeID(), job(nil, batchJob, func(j *api.Job) { j.OneOff = &api.OneOff{} }), 0)
		w.after(time.Minute)
		if err := w.shutDown()(); err != nil {
			t.Error(err)
		}
		w.up()
		w.after(time.Minute)
		w.wantMessage(id, 0, api.PhaseFailed, stoppedForReboot)
	})
}

func TestRebootGivesUpOnAStopThatHangs(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		w.s.place(w.c.NodeID(), job(nil), 0)
		w.after(time.Minute)
		w.engine.Hang(func(op string, _ driver.Key) <-chan struct{} {
			if op == "stop" {
				return make(chan struct{})
			}
			return nil
		})
		if w.shutDown()() == nil {
			t.Error("the shutdown reported no error")
		}
	})
}

func TestRebootStopsADatabaseWhoseClientHangs(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		j := job(nil)
		db := *j.Tasks[0]
		db.Name = "db"
		j.Tasks[0].DependsOn = []api.Dependency{{Task: db.Name}}
		j.Tasks = append(j.Tasks, &db)
		web := w.s.place(w.c.NodeID(), j, 0)
		w.s.placeAs(w.c.NodeID(), j, model.Assignment{Task: db.Name})
		w.after(time.Minute)
		w.engine.Hang(func(op string, k driver.Key) <-chan struct{} {
			if op == "stop" && k.Allocation == web {
				return make(chan struct{})
			}
			return nil
		})
		finish := w.shutDown()
		w.after(time.Minute)
		w.wantRuns("main 0", "main 0")
		if finish() == nil {
			t.Error("the shutdown reported no error")
		}
		w.wantRuns("main 0")
	})
}

func TestRebootWaitsForASluggishEngine(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		w.s.place(w.c.NodeID(), job(nil), 0)
		w.after(time.Minute)
		w.engine.Freeze()
		w.after(20 * time.Second)
		time.AfterFunc(30*time.Second, w.engine.Recover)
		if err := w.shutDown()(); err != nil {
			t.Error(err)
		}
		w.wantRuns()
	})
}
