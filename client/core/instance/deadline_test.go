package instance

import (
	"context"
	"testing"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/client/driver"
	"cube/internal/model"
)

// TestMaxRunDuration runs an instance past its time limit under each kind of restart policy.
func TestMaxRunDuration(t *testing.T) {
	const text = "exceeded max_run_duration (10s)"
	unlimited, none, two := api.DefaultRestart(), api.DefaultRestart(), api.DefaultRestart()
	none.Mode, none.Attempts = api.RestartFail, 0
	two.Mode, two.Attempts = api.RestartFail, 2
	for _, c := range []struct {
		name    string
		restart api.Restart
		stage   Stage
		message string
	}{
		{"unlimited", unlimited, StageStopping, text},
		{"default", api.DefaultBatchRestart(), StageStopping, text},
		{"none", none, StageStopping, text + "; restarts are disabled"},
		{"two", two, StagePending, text + "; restart 1 in 1s"},
	} {
		p := &Policy{Restart: c.restart, Batch: true, MaxRun: 10 * time.Second}
		a := run(0)
		if at := a.maxRunDeadline(p); !at.Equal(time.UnixMilli(a.Status.StartedAt).Add(10 * time.Second)) {
			t.Errorf("%s: unexpected deadline %v", c.name, at)
		}
		over := a.maxRunDeadline(p)
		a = step(a, Tick{}, p, over.Add(-time.Millisecond))
		if a.Stage != StageRunning {
			t.Errorf("%s: stopped before the deadline", c.name)
		}
		a = step(a, Tick{}, p, over)
		if a.Stage != c.stage || wording.Reason(a.Status.Message) != c.message ||
			a.Status.Failure != model.FailureTimeout ||
			a.Status.Phase.Terminal() {
			t.Errorf("%s: %d, %+v", c.name, a.Stage, a.Status)
		}
		if c.stage == StagePending {
			if next, _ := a.next(over.Add(time.Minute), true, true); next != OpRemove {
				t.Errorf("%s: the next run would overlap with the current one", c.name)
			}
			continue
		}
		// If the program exits with code 0 while it is being stopped, the allocation still fails.
		a = step(a, Exited{Key: a.Key(), Exit: driver.Exit{FinishedAt: over.Add(time.Second)}}, p,
			over.Add(time.Second))
		a = step(a, Stopped{}, p, over.Add(time.Second))
		if s := a.Status; s.Phase != api.PhaseFailed || s.Failure != model.FailureTimeout ||
			wording.Reason(s.Message) != c.message {
			t.Errorf("%s: unexpected final status: %+v", c.name, s)
		}
	}
}

// TestStopDisconnected stops allocations in each stage after their node was disconnected for too long.
func TestStopDisconnected(t *testing.T) {
	p := &Policy{Restart: api.DefaultRestart(), StopDisconnected: 2 * time.Minute}
	const text = "disconnected from all servers for 2m (stop_on_client_after is 2m)"
	start := time.Now()
	for _, c := range []struct {
		name  string
		stage Stage
		want  Stage
		phase api.Phase
	}{
		{"it runs", StageRunning, StageStopping, api.PhaseRunning},
		{"starting", StageStarting, StageStopping, api.PhasePreparing},
		{"waiting to restart", StagePending, StageTerminal, api.PhaseFailed},
		{"stopping", StageStopping, StageStopping, api.PhaseRunning},
		{"terminal", StageTerminal, StageTerminal, api.PhaseComplete},
	} {
		a := run(0)
		a.Disconnected = start
		a.Stage = c.stage
		a.Status.Phase = c.phase
		if c.stage == StagePending {
			a.Instance, a.Status.Phase = driver.Handle{}, api.PhasePending
		}
		if c.stage == StageStopping {
			a.StopReason = "stopped"
		}
		a = step(a, Tick{}, p, start.Add(2*time.Minute-time.Millisecond))
		if a.Stage != c.stage {
			t.Errorf("%s: stopped before the deadline", c.name)
		}
		a = step(a, Tick{}, p, start.Add(2*time.Minute))
		if a.Stage != c.want || a.Status.Phase != c.phase {
			t.Errorf("%s: stage %d, %+v", c.name, a.Stage, a.Status)
		}
		switch c.name {
		case "it runs":
			a = step(a, Stopped{}, p, start.Add(3*time.Minute))
		case "starting":
			a = step(a, StartFailed{Err: context.Canceled}, p, start.Add(3*time.Minute))
		default:
			continue
		}
		if s := a.Status; s.Phase != api.PhaseFailed || s.Failure != model.FailureDisconnect ||
			wording.Reason(s.Message) != text {
			t.Errorf("%s: unexpected final status: %+v", c.name, s)
		}
	}
	if a := run(0); !a.DisconnectDeadline(p).IsZero() {
		t.Error("a connected allocation has a disconnect deadline")
	}
}
