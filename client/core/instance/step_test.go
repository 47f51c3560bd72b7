package instance

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/client/driver"
	"cube/internal/model"
)

// at returns a time n seconds after a fixed point in time.
func at(n int) time.Time { return time.Unix(1_700_000_000+int64(n), 0) }

// run returns an allocation with a running instance after n restarts.
func run(n uint32) State {
	a := State{ID: 7, Stage: StageRunning, StartedVersion: 1,
		Assigned: Assigned{Job: "web", Task: "web", Version: 1, Driver: "fake"}}
	a.Status = model.AllocationStatus{ID: 7, Seq: 5, Restarts: n, Phase: api.PhaseRunning, StartedAt: at(0).UnixMilli()}
	a.Instance = driver.Handle{Key: a.Key(), Data: fmt.Sprint("i", n)}
	return a
}

func with(a State, change func(*State)) State {
	change(&a)
	return a
}

func TestStep(t *testing.T) {
	forever := &Policy{Restart: api.DefaultRestart(), MinHealthy: time.Hour}
	batch := &Policy{Restart: api.DefaultRestart(), Batch: true, MinHealthy: time.Hour}
	once := &Policy{Restart: api.Restart{Attempts: 0, Interval: time.Minute, Mode: api.RestartFail},
		MinHealthy: time.Hour}
	exit := func(code int) Exited {
		return Exited{Key: driver.Key{Allocation: 7}, Exit: driver.Exit{Code: code, FinishedAt: at(10)}}
	}
	starting := with(run(0), func(a *State) {
		a.Stage = StageStarting
		a.Instance = driver.Handle{}
		a.Status.Phase = api.PhasePreparing
	})
	stopping := with(run(0), func(a *State) { a.Stage, a.StopReason = StageStopping, "stopped" })
	waiting := with(run(0), func(a *State) {
		a.Stage, a.Instance, a.Due, a.Status.Phase = StagePending, driver.Handle{}, at(20), api.PhasePending
	})
	for _, c := range []struct {
		name    string
		a       State
		event   any
		p       *Policy
		stage   Stage
		phase   api.Phase
		seq     uint64 // 5 before the event
		message string
		next    Op
	}{
		{"an exit is followed by a removal", run(0), exit(2), forever, StagePending, api.PhasePending, 7,
			"exit code 2; restart 1 in 1s", OpRemove},
		{"the exit of an old instance", run(1), exit(2), forever, StageRunning, api.PhaseRunning, 5, "", OpNone},
		{"exit before the job spec arrives", run(0), exit(2), nil, StageExited, api.PhaseRunning, 6,
			"exit code 2; waiting for the job specification", OpNone},
		{"batch instance completes", run(0), exit(0), batch, StageTerminal, api.PhaseComplete, 7, "exit code 0",
			OpRemove},
		{"restart limit reached", run(0), exit(1), once, StageTerminal, api.PhaseFailed, 7,
			"exit code 1; restarts are disabled", OpRemove},
		{"asked to stop", run(0), Stop{Reason: "stopped"}, forever, StageStopping, api.PhaseRunning, 5, "", OpStop},
		{"asked to stop before a start", waiting, Stop{Reason: "stopped"}, forever, StageTerminal, api.PhaseComplete,
			6, "stopped", OpNone},
		{"stop during a start", starting, Stop{Reason: "stopped"}, forever, StageStopping,
			api.PhasePreparing, 5, "", OpNone},
		{"start returns after a stop", with(starting, func(a *State) {
			a.Stage, a.StopReason = StageStopping,
				"stopped"
		}),
			Started{Handle: run(0).Instance, At: at(1)}, forever, StageStopping, api.PhasePreparing, 5, "", OpStop},
		{"a start that was cancelled", with(starting, func(a *State) {
			a.Stage, a.StopReason = StageStopping,
				"stopped"
		}),
			StartFailed{Err: errors.New("cancelled")}, forever, StageTerminal, api.PhaseComplete, 6, "stopped",
			OpNone},
		{"an exit before its start returns", starting, exit(1), forever, StageStarting, api.PhasePreparing, 5, "",
			OpNone},
		{"a start after its exit", with(starting, func(a *State) {
			a.Exit = &driver.Exit{Code: 1,
				FinishedAt: at(2)}
		}),
			Started{Handle: run(0).Instance, At: at(1)}, forever, StagePending, api.PhasePending, 8,
			"exit code 1; restart 1 in 1s", OpRemove},
		{"a start that fails", starting, StartFailed{Err: errors.New("no such image")}, forever, StagePending,
			api.PhasePending, 7,
			"start failed: no such image; restart 1 in 1s", OpNone},
		{"permanent start failure", starting, StartFailed{Err: &driver.StartError{Failure: model.FailureStart,
			Permanent: true, Err: errors.New("bad name")}},
			forever, StagePending, api.PhasePending, 7, "start failed: bad name; restart 1 in 5m", OpNone},
		{"a batch instance that was stopped outside of Cube", run(0),
			Exited{Key: driver.Key{Allocation: 7}, Exit: driver.Exit{Interrupted: true, FinishedAt: at(2)}}, batch,
			StagePending, api.PhasePending, 8,
			"exit code 0; stopped outside of Cube; restart 1 in 1s", OpRemove},
		{"an image that does not exist", starting, StartFailed{Err: &driver.StartError{Failure: model.FailureImage,
			Permanent: true, Err: errors.New("image web:9 not found")}},
			forever, StagePending, api.PhasePending, 7, "start failed: image web:9 not found; restart 1 in 5m", OpNone},
		{"a port that is taken", starting, StartFailed{Err: fmt.Errorf("start: %w",
			&driver.StartError{Failure: model.FailurePortTaken, Port: 80, Err: errors.New("port 80 is taken")})},
			forever, StageTerminal, api.PhaseFailed, 8, "start failed: start: port 80 is taken", OpNone},
		{"progress", starting, Progress{Message: TextReason(reason.Progress, "pulling\nredis")}, forever,
			StageStarting, api.PhasePreparing, 6,
			"pulling redis", OpNone},
		{"late progress update", run(0), Progress{Message: "pulling"}, forever, StageRunning, api.PhaseRunning, 5, "",
			OpNone},
		{"stopped", stopping, Stopped{}, forever, StageTerminal, api.PhaseComplete, 7, "stopped", OpRemove},
		{"a stop that fails", stopping, Stopped{Err: errors.New("no answer")}, forever, StageStopping,
			api.PhaseRunning, 6, "stop failed: no answer; retrying in 1s", OpNone},
		{"time passes", waiting, Tick{}, forever, StagePending, api.PhasePending, 5, "", OpNone},
	} {
		before := c.a
		got := step(c.a, c.event, c.p, at(10))
		next, _ := got.next(at(10), true, true)
		if got.Stage != c.stage || got.Status.Phase != c.phase || got.Status.Seq != c.seq ||
			wording.Reason(got.Status.Message) != c.message || next != c.next {
			t.Errorf("%s: stage %d, %v, seq %d, %q, next %d; want stage %d, %v, seq %d, %q, next %d", c.name,
				got.Stage, got.Status.Phase, got.Status.Seq, wording.Reason(got.Status.Message), next, c.stage,
				c.phase, c.seq,
				c.message, c.next)
		}
		if len(before.Old) != len(c.a.Old) {
			t.Errorf("%s: step modified its input", c.name)
		}
	}
}

// nextEvent draws a random event: either the result of the allocation's pending driver call, or an event that can occur
// at any time.
func nextEvent(t *rapid.T, a *State, exists map[driver.Handle]bool, now int) any {
	switch rapid.IntRange(0, 9).Draw(t, "event") {
	case 0:
		return Stop{Reason: "stopped"}
	case 1:
		return Tick{}
	case 2:
		return Exited{Key: a.Key(), Exit: driver.Exit{Code: rapid.IntRange(0, 2).Draw(t, "code"),
			FinishedAt: at(now)}}
	}
	if a.Stage == StageStarting || (a.Stage == StageStopping && !a.HasInstance()) {
		if rapid.Bool().Draw(t, "starts") {
			h := driver.Handle{Key: a.Key(), Data: fmt.Sprintf("i%d", len(exists)+now*100)}
			exists[h] = true
			return Started{Handle: h, At: at(now)}
		}
		return StartFailed{Err: errors.New("no")}
	}
	failed := rapid.SampledFrom([]error{nil, errors.New("no answer")}).Draw(t, "failed")
	switch do, _ := a.next(at(now), true, true); do {
	case OpStart:
		return Starting{}
	case OpStop:
		return Stopped{Err: failed}
	case OpRemove:
		if failed == nil {
			delete(exists, a.Old[0])
		}
		return Removed{Handle: a.Old[0], Err: failed}
	}
	return Tick{}
}

// TestRandomEvents checks invariants after random events: sequence numbers increase, progress never goes backwards, a
// terminal status is final, and no instance is forgotten.
func TestRandomEvents(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := &Policy{Restart: api.Restart{Attempts: rapid.IntRange(-1, 3).Draw(t, "attempts"), Interval: time.Minute,
			Delay:    time.Second,
			MaxDelay: 8 * time.Second, Mode: rapid.SampledFrom([]string{api.RestartDelay, api.RestartFail}).Draw(t,
				"mode")},
			Batch: rapid.Bool().Draw(t, "batch")}
		a := NewAllocation(&model.Assignment{ID: 7, Job: "web", Task: "web", Version: 1}).State()
		a.adopt(7, nil, p, at(0))
		exists := map[driver.Handle]bool{}
		now := 0
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			now += rapid.IntRange(0, 5).Draw(t, "seconds")
			before := a
			ev := nextEvent(t, &a, exists, now)
			a = step(a, ev, p, at(now))
			if a.Status.Seq < before.Status.Seq || (a.Status != before.Status && a.Status.Seq == before.Status.Seq) {
				t.Fatalf("after %#v status %+v follows %+v", ev, a.Status, before.Status)
			}
			if model.ProgressLess(a.Status.Restarts, a.Status.Phase, before.Status.Restarts, before.Status.Phase) ||
				(before.Status.Phase.Terminal() && a.Status.Phase != before.Status.Phase) {
				t.Fatalf("after %#v progress went from %+v to %+v", ev, before.Status, a.Status)
			}
			for h := range exists {
				if a.Instance != h && !strings.Contains(fmt.Sprint(a.Old), h.Data) {
					t.Fatalf("event %#v leaked instance %+v: %+v", ev, h, a)
				}
			}
		}
	})
}

// step returns the state after an event.
func step(a State, event Event, p *Policy, now time.Time) State {
	a.step(event, p, now)
	return a
}
