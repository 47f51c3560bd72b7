package client

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/client/driver"
	"cube/internal/model"
)

// part adds a hook with the given script to the task.
func part(kind api.PartKind, name string, script map[string]any) func(*api.Job) {
	return func(j *api.Job) {
		p := api.DefaultPart(kind, name)
		p.Config = script
		j.Tasks[0].Parts = append(j.Tasks[0].Parts, p)
	}
}

func sidecar(name string, script map[string]any) func(*api.Job) {
	return part(api.KindSidecar, name, script)
}

func prestart(name string, script map[string]any) func(*api.Job) {
	return part(api.KindPrestart, name, script)
}

func poststop(name string, script map[string]any) func(*api.Job) {
	return part(api.KindPoststop, name, script)
}

func restarts(r api.Restart) func(*api.Job) { return func(j *api.Job) { j.Tasks[0].Restart = r } }

// twice permits two restarts, with a delay of one second.
func twice() func(*api.Job) {
	return restarts(api.Restart{Attempts: 2, Interval: time.Hour, Delay: time.Second, MaxDelay: time.Second,
		Mode: api.RestartFail})
}

// runs lists the running instances in the order in which they started, such as "main 0" or "proxy 0.1".
func (w *world) runs() []string {
	all := slices.DeleteFunc(w.instances(), func(i driver.Instance) bool { return !i.Running })
	slices.SortStableFunc(all, func(a, b driver.Instance) int { return a.StartedAt.Compare(b.StartedAt) })
	out := []string{}
	for _, i := range all {
		k := i.Handle.Key
		if k.Part == "" {
			out = append(out, fmt.Sprint("main ", k.Restarts))
		} else {
			out = append(out, fmt.Sprintf("%s %d.%d", k.Part, k.Of, k.Restarts))
		}
	}
	return out
}

func (w *world) wantRuns(want ...string) {
	w.Helper()
	got := w.runs()
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		w.Errorf("running instances = %v, want %v", got, want)
	}
}

// recorded returns a function that lists all starts and stops so far, in order.
func (w *world) recorded() func() []string {
	calls := make(chan string, 1000)
	w.engine.Hang(func(op string, k driver.Key) <-chan struct{} {
		if op == "start" || op == "stop" {
			calls <- strings.TrimSpace(fmt.Sprintf("%s %s", op, k.Part))
		}
		return nil
	})
	return func() []string {
		var out []string
		for {
			select {
			case c := <-calls:
				out = append(out, c)
			default:
				return out
			}
		}
	}
}

// The prestarts run one after another. Then the main instance starts, followed by its sidecars. They stop in the
// reverse order.
func TestHookOrder(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		calls := w.recorded()
		w.up()
		id := w.s.place(w.c.NodeID(), job(nil, prestart("migrate", map[string]any{"run_for": "5s"}),
			prestart("seed", map[string]any{"run_for": "5s"}),
			sidecar("proxy", map[string]any{"ignore_signal": true}), sidecar("ship", nil), poststop("tidy",
				map[string]any{"run_for": "5s"})), 0)
		w.after(time.Second)
		w.wantRuns("migrate 0.0")
		w.wantMessage(id, 0, api.PhasePreparing, "prestart migrate: running")
		w.after(5 * time.Second)
		w.wantRuns("seed 0.0")
		w.after(5 * time.Second)
		w.wantRuns("main 0", "proxy 0.0", "ship 0.0")
		w.wantPhase(id, 0, api.PhaseRunning)
		w.after(api.DefaultMinHealthyTime)
		w.wantHealth(id, api.HealthHealthy)
		w.wantCount(3) // the prestarts have been removed
		w.s.stop(id)
		w.after(time.Second)
		w.wantRuns("proxy 0.0") // the proxy ignores signals
		w.wantPhase(id, 0, api.PhaseRunning)
		w.after(api.DefaultKillTimeout)
		w.wantRuns("tidy 0.0")
		killed := "; sidecar proxy: killed because it did not stop within kill_timeout (" +
			api.DefaultKillTimeout.String() + ")"
		st := w.wantMessage(id, 0, api.PhaseRunning, "stopped; poststop tidy: running"+killed)
		if st.Health != api.HealthUnknown {
			t.Errorf("unexpected final status: %+v", st)
		}
		w.after(5 * time.Second)
		w.wantMessage(id, 0, api.PhaseComplete, "stopped"+killed)
		w.wantCount(0)
		got := calls()
		for i, c := range []string{"start migrate", "start seed", "start", "start proxy"} {
			at := slices.Index(got, c)
			if at < 0 || (i > 0 && at < slices.Index(got, "start migrate")) {
				t.Errorf("%q is out of order in %q", c, got)
			}
		}
		if main, ships := slices.Index(got, "stop"), slices.Index(got, "stop ship"); main > ships {
			t.Errorf("the sidecar is stopped before its main instance: %q", got)
		}
	})
}

// A failed prestart counts as a failure of the instance, and the main program never starts.
func TestPrestartFails(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		calls := w.recorded()
		w.up()
		id := w.s.place(w.c.NodeID(), job(nil, prestart("migrate", map[string]any{"run_for": "1s", "exit_code": 3}),
			poststop("tidy", nil), twice()), 0)
		w.after(1500 * time.Millisecond)
		st := w.wantMessage(id, 1, api.PhasePending,
			"prestart migrate: exit code 3; restart 1 in 1s")
		if st.ExitCode != 3 ||
			st.Failure != model.FailureExit {
			t.Errorf("after the first try it is %+v", st)
		}
		w.after(time.Minute)
		w.wantMessage(id, 2, api.PhaseFailed, "prestart migrate: exit code 3; failed 3 times in 1h, giving up")
		w.wantCount(0)
		if got := calls(); slices.Contains(got, "start") || slices.Contains(got, "start tidy") {
			t.Errorf("something else was started: %q", got)
		}
	})
}

func TestPrestartStartFailsOrTimesOut(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		broken := w.s.place(w.c.NodeID(), job(nil, prestart("migrate", map[string]any{"start_error": "no such image"}),
			twice()), 0)
		slow := w.s.place(w.c.NodeID(), job(nil, named("slow"), prestart("migrate", nil), twice(),
			func(j *api.Job) { j.Tasks[0].Parts[0].Timeout = 10 * time.Second }), 0)
		w.after(500 * time.Millisecond)
		st := w.wantMessage(broken, 1, api.PhasePending,
			"prestart migrate: start failed: no such image; restart 1 in 1s")
		if st.Failure != model.FailureStart {
			t.Errorf("it is %+v", st)
		}
		w.after(10 * time.Second)
		st = w.wantMessage(slow, 1, api.PhasePending,
			"prestart migrate: timed out after 10s; restart 1 in 1s")
		if st.Failure != model.FailureTimeout {
			t.Errorf("it is %+v", st)
		}
	})
}

// A crashed sidecar restarts on its own. In the meantime, the instance keeps running but is unhealthy.
func TestSidecarRestarts(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		id := w.s.place(w.c.NodeID(), job(nil, sidecar("proxy", nil), twice()), 0)
		w.after(2 * api.DefaultMinHealthyTime)
		w.wantHealth(id, api.HealthHealthy)
		w.engine.KillPart(id, "proxy", driver.Exit{Code: 139, Signal: 11})
		w.after(500 * time.Millisecond)
		w.wantRuns("main 0")
		if st := w.wantPhase(id, 0, api.PhaseRunning); st.Health != api.HealthUnhealthy ||
			wording.Reason(st.Message) != "sidecar proxy: exit code 139 (SIGSEGV); restart 1 in 1s" {
			t.Errorf("without its sidecar it is %+v", st)
		}
		w.after(time.Second)
		w.wantRuns("main 0", "proxy 0.1")
		w.after(api.DefaultMinHealthyTime)
		w.wantHealth(id, api.HealthHealthy)
		w.wantCount(2)
		for range 2 {
			w.engine.KillPart(id, "proxy", driver.Exit{Code: 139, Signal: 11})
			w.after(2 * time.Second)
		}
		st := w.wantMessage(id, 0, api.PhaseFailed,
			"sidecar proxy: exit code 139 (SIGSEGV); failed 3 times in 1h, giving up")
		if st.Failure != model.FailureExit {
			t.Errorf("unexpected final status: %+v", st)
		}
		w.wantCount(0)
	})
}

// A restarted instance gets new sidecars, but first waits until the old ones have been removed.
func TestRestartReplacesSidecars(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		id := w.s.place(w.c.NodeID(), job(nil, prestart("migrate", map[string]any{"run_for": "1s"}),
			sidecar("proxy", map[string]any{"ignore_signal": true}), poststop("tidy",
				map[string]any{"run_for": "1s"})), 0)
		w.after(3 * time.Second)
		w.wantRuns("main 0", "proxy 0.0")
		w.engine.Kill(id, driver.Exit{Code: 1})
		w.after(3 * time.Second)
		w.wantRuns("proxy 0.0") // the proxy ignores signals, so it stops slowly
		w.wantPhase(id, 1, api.PhasePending)
		w.after(api.DefaultKillTimeout - 2500*time.Millisecond)
		w.wantRuns("migrate 1.0")
		w.after(2 * time.Second)
		w.wantRuns("main 1", "proxy 1.0")
		w.wantPhase(id, 1, api.PhaseRunning)
		w.wantCount(2)
	})
}

// The sidecars of a batch instance stop when it ends. A failed poststop does not change its result.
func TestBatchWithHooks(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		id := w.s.place(w.c.NodeID(), job(map[string]any{"run_for": "10s"}, batchJob, sidecar("proxy", nil),
			sidecar("warm", map[string]any{"run_for": "2s"}),
			poststop("tidy", map[string]any{"run_for": "1s", "exit_code": 4}), poststop("last",
				map[string]any{"run_for": "1s"})), 0)
		w.after(5 * time.Second)
		w.wantRuns("main 0", "proxy 0.0")
		w.after(5500 * time.Millisecond)
		w.wantRuns("tidy 0.0")
		w.after(time.Second)
		w.wantRuns("last 0.0")
		w.after(time.Second)
		w.wantMessage(id, 0, api.PhaseComplete, "exit code 0; poststop tidy: exit code 4")
		w.wantCount(0)
	})
}

// The agent crashes and loses its state at every stage of an instance's lifecycle. Each hook still runs exactly once.
func TestAgentCrashWithHooks(t *testing.T) {
	for _, forgetful := range []bool{false, true} {
		for at := time.Second; at < 20*time.Second; at += 2 * time.Second {
			t.Run(fmt.Sprintf("%v/forgetful=%v", at, forgetful), func(t *testing.T) {
				inWorld(t, func(t *testing.T, w *world) {
					calls := w.recorded()
					w.up()
					id := w.s.place(w.c.NodeID(), job(nil, prestart("migrate", map[string]any{"run_for": "6s"}),
						sidecar("proxy", nil), poststop("tidy", map[string]any{"run_for": "6s"})), 0)
					stop := func() { w.s.stop(id) }
					fall := func() {
						owner := w.owner()
						w.down()
						if forgetful {
							w.forgetState()
						}
						if got := w.engine.Instances(owner); len(got) == 0 {
							t.Errorf("no instances exist at the time of the crash")
						}
						w.up()
					}
					w.after(min(at, 14*time.Second))
					if at < 14*time.Second {
						fall()
					}
					w.after(max(0, 14*time.Second-at))
					w.wantRuns("main 0", "proxy 0.0")
					stop()
					w.after(max(0, at-14*time.Second))
					if at >= 14*time.Second {
						fall()
					}
					w.after(30 * time.Second)
					if st := w.wantPhase(id, 0, api.PhaseComplete); !strings.HasPrefix(string(st.Message), "stopped") {
						t.Errorf("unexpected final status: %+v", st)
					}
					w.wantCount(0)
					counts := map[string]int{}
					for _, c := range calls() {
						counts[c]++
					}
					if counts["start"] != 1 || counts["start migrate"] != 1 || counts["start proxy"] != 1 ||
						counts["start tidy"] > 1 || (!forgetful && counts["start tidy"] != 1) {
						t.Errorf("the calls were %v", counts)
					}
				})
			})
		}
	}
}

// forgetState deletes state.db while the agent is down.
func (w *world) forgetState() {
	w.Helper()
	if err := os.Remove(filepath.Join(w.dir, "client", "state.db")); err != nil {
		w.Fatal(err)
	}
}
