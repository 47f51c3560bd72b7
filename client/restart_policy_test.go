package client

import (
	"testing"
	"time"

	"cube/api"
	"cube/api/wording"
)

func TestNextRestart(t *testing.T) {
	p := api.Restart{Attempts: 3, Interval: time.Minute, Delay: time.Second, MaxDelay: 10 * time.Second,
		Mode: api.RestartDelay}
	fail := p
	fail.Mode = api.RestartFail
	never := api.Restart{Attempts: 0, Interval: time.Minute, Mode: api.RestartFail}
	endless := api.DefaultRestart()
	for _, c := range []struct {
		name   string
		policy api.Restart
		before restartTracker
		now    int
		ran    time.Duration
		slowly bool
		want   restartTracker
		delay  time.Duration
		ok     bool
	}{
		{"the first", p, restartTracker{}, 0, 0, false, restartTracker{at(0), 1, 1}, time.Second, true},
		{"soon after", p, restartTracker{at(0), 1, 1}, 2, time.Second, false, restartTracker{at(0), 2, 2},
			2 * time.Second, true},
		{"the last of the interval", p, restartTracker{at(0), 2, 2}, 5, time.Second, false,
			restartTracker{at(0), 3, 3}, 4 * time.Second, true},
		{"used up, delay", p, restartTracker{at(0), 3, 3}, 10, time.Second, false, restartTracker{at(60), 1, 4},
			50 * time.Second, true},
		{"used up, fail", fail, restartTracker{at(0), 3, 3}, 10, time.Second, false, restartTracker{at(0), 3, 3}, 0,
			false},
		{"the next interval", fail, restartTracker{at(0), 3, 3}, 60, time.Second, false, restartTracker{at(60), 1, 4},
			8 * time.Second, true},
		{"at the ceiling", endless, restartTracker{at(0), 20, 20}, 30, time.Second, false,
			restartTracker{at(0), 21, 21}, 5 * time.Minute, true},
		{"after a long run", p, restartTracker{at(0), 3, 9}, 59, time.Minute, false, restartTracker{at(59), 1, 1},
			time.Second, true},
		{"none allowed", never, restartTracker{}, 0, time.Hour, false, restartTracker{at(0), 0, 0}, 0, false},
		{"slowly", p, restartTracker{}, 0, 0, true, restartTracker{at(0), 1, 1}, 10 * time.Second, true},
		{"the clock went back", p, restartTracker{at(100), 3, 0}, 0, 0, false, restartTracker{at(0), 1, 1},
			time.Second, true},
		{"default interval", api.Restart{Attempts: -1, Delay: time.Second}, restartTracker{at(0), 1, 1}, 5,
			time.Second, false, restartTracker{at(0), 2, 2}, time.Second, true},
	} {
		got, delay, ok := nextRestart(c.policy, c.before, at(c.now), c.ran, c.slowly)
		if got != c.want || delay != c.delay || ok != c.ok {
			t.Errorf("%s: %+v, %v, %v; want %+v, %v, %v", c.name, got, delay, ok, c.want, c.delay, c.ok)
		}
	}
}

func TestCrashLoopBacksOff(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		id := w.s.place(w.c.NodeID(), job(map[string]any{"run_for": "1s", "exit_code": 3}), 0)
		w.after(1100 * time.Millisecond)
		st := w.wantPhase(id, 1, api.PhasePending)
		if wording.Reason(st.Message) != "exit code 3; restart 1 in 1s" || st.ExitCode != 3 ||
			st.Failure != api.FailureExit {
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
			"out of memory (limit 128 MiB); restart limit reached (2 in 10m)")
		if st.Failure != api.FailureOOM {
			t.Errorf("failure %v, want %v", st.Failure, api.FailureOOM)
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
		if st := w.wantPhase(good, 0, api.PhaseComplete); st.ExitCode != 0 || st.Failure != api.FailureNone {
			t.Errorf("unexpected status of a successful batch instance: %+v", st)
		}
		if st := w.wantPhase(bad, 0, api.PhaseFailed); st.ExitCode != 1 || st.Failure != api.FailureExit {
			t.Errorf("a batch instance that failed is reported as %+v", st)
		}
	})
}

func TestServiceMustNotExit(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		id := w.s.place(w.c.NodeID(), job(map[string]any{"run_for": "1s"}), 0)
		w.after(1500 * time.Millisecond)
		if st := w.wantPhase(id, 1, api.PhasePending); st.Failure != api.FailureExit {
			t.Errorf("a service that exited with 0 is reported as %+v", st)
		}
	})
}
