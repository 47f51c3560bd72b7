package client

import (
	"sync/atomic"
	"testing"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/client/driver"
	"cube/internal/model"
)

func TestFailedStartIsRetried(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		id := w.s.place(w.c.NodeID(), job(map[string]any{"start_error": "no such program"}), 0)
		w.after(500 * time.Millisecond)
		st := w.wantMessage(id, 1, api.PhasePending, "start failed: no such program; restart 1 in 1s")
		if st.Failure != model.FailureStart {
			t.Errorf("a start that failed is reported as %+v", st)
		}
		w.after(time.Second)
		w.wantPhase(id, 2, api.PhasePending)
	})
}

func TestUnknownVariableFailsStart(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		id := w.s.place(w.c.NodeID(), job(nil, func(j *api.Job) {
			j.Tasks[0].Env = map[string]string{"A": "${meta.zone}", "B": "${meta.rack}", "C": "${attr.gpu}"}
		}), 0)
		w.after(time.Second)
		w.wantMessage(id, 1, api.PhasePending,
			"start failed: unknown variables on node node-a: ${attr.gpu}, ${meta.zone}; restart 1 in 5m")
	})
}

func TestPortInUseFailsAtOnce(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		w.engine.TakePort(20001, true)
		id := w.s.place(w.c.NodeID(), job(nil), 0, api.PortBinding{Label: "http", Host: 20001, To: 80})
		w.after(time.Second)
		st := w.wantPhase(id, 0, api.PhaseFailed)
		if st.Failure != model.FailurePortTaken || st.Port != 20001 {
			t.Errorf("a taken port is reported as %+v", st)
		}
	})
}

func TestPullProgress(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		id := w.s.place(w.c.NodeID(), job(map[string]any{"start_delay": "1m"}), 0)
		w.after(time.Second)
		w.wantMessage(id, 0, api.PhasePreparing, "waiting for 1m0s")
	})
}

func TestHungCallBlocksOnlyItsAllocation(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		other := w.s.place(w.c.NodeID(), job(nil), 0)
		w.after(time.Second)
		release := make(chan struct{})
		var starts atomic.Int32
		w.engine.Hang(func(op string, key driver.Key) <-chan struct{} {
			if op == "start" && starts.Add(1) == 1 {
				return release
			}
			return nil
		})
		hung := w.s.place(w.c.NodeID(), job(nil), 1)
		w.after(time.Second)
		next := w.s.place(w.c.NodeID(), job(nil), 2)
		w.s.stop(other)
		w.after(time.Second)
		w.wantPhase(hung, 0, api.PhasePreparing)
		w.wantPhase(next, 0, api.PhaseRunning)
		w.wantPhase(other, 0, api.PhaseComplete)
		close(release)
		w.after(time.Second)
		w.wantPhase(hung, 0, api.PhaseRunning)
	})
}

func TestAttackHoldingAllStartSlots(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.tune = func(c *Config) { c.Tuning.Starts = 2 }
		w.up()
		place := func(name, delay string) (last api.ID) {
			j := job(map[string]any{"start_delay": delay}, named(name))
			for slot := range uint32(3) {
				last = w.s.place(w.c.NodeID(), j, slot)
				w.after(time.Second)
			}
			return last
		}
		slow, other := place("slow:web", "2m"), place("shop:web", "5s")
		w.after(time.Minute)
		w.wantPhase(other, 0, api.PhaseRunning)
		w.wantPhase(slow, 0, api.PhasePending)
		w.after(4 * time.Minute)
		w.wantPhase(slow, 0, api.PhaseRunning)
	})
}

func TestCrashLoopBacksOff(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		id := w.s.place(w.c.NodeID(), job(map[string]any{"run_for": "1s", "exit_code": 3}), 0)
		w.after(1100 * time.Millisecond)
		st := w.wantPhase(id, 1, api.PhasePending)
		if wording.Reason(st.Message) != "exit code 3; restart 1 in 1s" || st.ExitCode != 3 ||
			st.Failure != model.FailureExit {
			t.Errorf("a crash is reported as %+v", st)
		}
		// Each run takes 1 s. The delays between the runs are 1, 2, 4 and 8 s.
		w.after(17 * time.Second)
		w.wantPhase(id, 4, api.PhasePending)
		w.after(time.Second)
		w.wantPhase(id, 4, api.PhaseRunning)
		if i := w.only(); i.Handle.Key.Restarts != 4 {
			t.Errorf("the fifth instance is %+v", i)
		}
	})
}

func TestRestartPolicyUsedUp(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		id := w.s.place(w.c.NodeID(), job(map[string]any{"run_for": "10ms", "oom": true}, func(j *api.Job) {
			j.Tasks[0].Restart.Attempts, j.Tasks[0].Restart.Mode = 2, api.RestartFail
		}), 0)
		w.after(time.Minute)
		st := w.wantMessage(id, 2, api.PhaseFailed,
			"out of memory (limit 128 MiB); failed 3 times in 10m, giving up")
		if st.Failure != model.FailureOOM {
			t.Errorf("failure %v, want %v", st.Failure, model.FailureOOM)
		}
		w.wantCount(0)
	})
}

func TestBatchCompletes(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		good := w.s.place(w.c.NodeID(), job(map[string]any{"run_for": "5s"}, batchJob), 0)
		bad := w.s.place(w.c.NodeID(), job(map[string]any{"run_for": "5s", "exit_code": 1}, batchJob, func(j *api.Job) {
			j.Name = "bad"
			j.Tasks[0].Restart.Attempts = 0
			j.Tasks[0].Restart.Mode = api.RestartFail
		}), 0)
		w.after(6 * time.Second)
		if st := w.wantPhase(good, 0, api.PhaseComplete); st.ExitCode != 0 || st.Failure != model.FailureNone {
			t.Errorf("unexpected status of a successful batch instance: %+v", st)
		}
		if st := w.wantPhase(bad, 0, api.PhaseFailed); st.ExitCode != 1 || st.Failure != model.FailureExit {
			t.Errorf("a batch instance that failed is reported as %+v", st)
		}
	})
}

func TestServiceMustNotExit(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		id := w.s.place(w.c.NodeID(), job(map[string]any{"run_for": "1s"}), 0)
		w.after(1500 * time.Millisecond)
		if st := w.wantPhase(id, 1, api.PhasePending); st.Failure != model.FailureExit {
			t.Errorf("a service that exited with 0 is reported as %+v", st)
		}
	})
}

// bounded turns the job into a batch job with a max_run_duration.
func bounded(d time.Duration) func(*api.Job) {
	return func(j *api.Job) {
		j.Type, j.Tasks[0].MaxRunDuration = api.JobBatch, d
	}
}

// Agent downtime counts toward the limit. An instance that exited before reaching the limit is complete.
func TestMaxRunDurationWhileAgentIsDown(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		long := w.s.place(w.c.NodeID(), job(nil, bounded(10*time.Minute), named("long")), 0)
		longer := w.s.place(w.c.NodeID(), job(nil, bounded(time.Hour), named("longer")), 0)
		short := w.s.place(w.c.NodeID(), job(map[string]any{"run_for": "5m"}, bounded(10*time.Minute), named("short")),
			0)
		w.after(4 * time.Minute)
		w.wantCount(3)
		w.down()
		w.after(20 * time.Minute)
		w.up()
		w.after(2 * time.Minute)
		if st := w.wantPhase(long, 0, api.PhaseFailed); st.Failure != model.FailureTimeout ||
			wording.Reason(st.Message) != "exceeded max_run_duration (10m)" {
			t.Errorf("unexpected final status: %+v", st)
		}
		w.wantPhase(short, 0, api.PhaseComplete)
		w.wantPhase(longer, 0, api.PhaseRunning)
		w.after(35 * time.Minute)
		w.wantPhase(longer, 0, api.PhaseFailed)
		w.wantCount(0)
	})
}
