package client

import (
	"testing"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/client/driver"
)

// bounded turns the job into a batch job with a max_run_duration.
func bounded(d time.Duration) func(*api.Job) {
	return func(j *api.Job) {
		j.Type, j.Tasks[0].MaxRunDuration = api.JobBatch, d
	}
}

// TestMaxRunDuration runs an instance past its time limit under each kind of restart policy.
func TestMaxRunDuration(t *testing.T) {
	const text = "exceeded max_run_duration (10s)"
	unlimited, none, two := api.DefaultRestart(), api.DefaultRestart(), api.DefaultRestart()
	none.Mode, none.Attempts = api.RestartFail, 0
	two.Mode, two.Attempts = api.RestartFail, 2
	for _, c := range []struct {
		name    string
		restart api.Restart
		stage   stage
		message string
	}{
		{"unlimited", unlimited, stageStopping, text},
		{"default", api.DefaultBatchRestart(), stageStopping, text},
		{"none", none, stageStopping, text + "; restarts are disabled"},
		{"two", two, stagePending, text + "; restart 1 in 1s"},
	} {
		p := &policy{Restart: c.restart, Batch: true, MaxRun: 10 * time.Second}
		a := run(0)
		if at := a.maxRunDeadline(p); !at.Equal(time.UnixMilli(a.Status.StartedAt).Add(10 * time.Second)) {
			t.Errorf("%s: unexpected deadline %v", c.name, at)
		}
		over := a.maxRunDeadline(p)
		a = step(a, evTick{}, p, over.Add(-time.Millisecond))
		if a.Stage != stageRunning {
			t.Errorf("%s: stopped before the deadline", c.name)
		}
		a = step(a, evTick{}, p, over)
		if a.Stage != c.stage || wording.Reason(a.Status.Message) != c.message ||
			a.Status.Failure != api.FailureTimeout ||
			a.Status.Phase.Terminal() {
			t.Errorf("%s: %d, %+v", c.name, a.Stage, a.Status)
		}
		if c.stage == stagePending {
			if next, _ := a.next(over.Add(time.Minute), true, true); next != opRemove {
				t.Errorf("%s: the next run would overlap with the current one", c.name)
			}
			continue
		}
		// If the program exits with code 0 while it is being stopped, the allocation still fails.
		a = step(a, evExited{Key: a.key(), Exit: driver.Exit{FinishedAt: over.Add(time.Second)}}, p,
			over.Add(time.Second))
		a = step(a, evStopped{}, p, over.Add(time.Second))
		if s := a.Status; s.Phase != api.PhaseFailed || s.Failure != api.FailureTimeout ||
			wording.Reason(s.Message) != c.message {
			t.Errorf("%s: unexpected final status: %+v", c.name, s)
		}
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
		if st := w.wantPhase(long, 0, api.PhaseFailed); st.Failure != api.FailureTimeout ||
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
