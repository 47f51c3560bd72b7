package client

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"cube/api"
	"cube/api/wording"
	"cube/client/driver"
)

// at returns a time n seconds after a fixed point in time.
func at(n int) time.Time { return time.Unix(1_700_000_000+int64(n), 0) }

// run returns an allocation with a running instance after n restarts.
func run(n uint32) allocation {
	a := allocation{ID: 7, Stage: stageRunning, StartedVersion: 1,
		assigned: assigned{Job: "web", Task: "web", Version: 1, Driver: "fake"}}
	a.Status = api.AllocationStatus{ID: 7, Seq: 5, Restarts: n, Phase: api.PhaseRunning, StartedAt: at(0).UnixMilli()}
	a.Instance = driver.Handle{Key: a.key(), Data: fmt.Sprint("i", n)}
	return a
}

func with(a allocation, change func(*allocation)) allocation {
	change(&a)
	return a
}

func TestStep(t *testing.T) {
	forever := &policy{Restart: api.DefaultRestart(), MinHealthy: time.Hour}
	batch := &policy{Restart: api.DefaultRestart(), Batch: true, MinHealthy: time.Hour}
	once := &policy{Restart: api.Restart{Attempts: 0, Interval: time.Minute, Mode: api.RestartFail},
		MinHealthy: time.Hour}
	exit := func(code int) evExited {
		return evExited{Key: driver.Key{Allocation: 7}, Exit: driver.Exit{Code: code, FinishedAt: at(10)}}
	}
	starting := with(run(0), func(a *allocation) {
		a.Stage = stageStarting
		a.Instance = driver.Handle{}
		a.Status.Phase = api.PhasePreparing
	})
	stopping := with(run(0), func(a *allocation) { a.Stage, a.StopReason = stageStopping, "stopped" })
	waiting := with(run(0), func(a *allocation) {
		a.Stage, a.Instance, a.Due, a.Status.Phase = stagePending, driver.Handle{}, at(20), api.PhasePending
	})
	for _, c := range []struct {
		name    string
		a       allocation
		event   any
		p       *policy
		stage   stage
		phase   api.Phase
		seq     uint64 // 5 before the event
		message string
		next    op
	}{
		{"an exit is followed by a removal", run(0), exit(2), forever, stagePending, api.PhasePending, 7,
			"exit code 2; restart 1 in 1s", opRemove},
		{"the exit of an old instance", run(1), exit(2), forever, stageRunning, api.PhaseRunning, 5, "", opNone},
		{"exit before the job spec arrives", run(0), exit(2), nil, stageExited, api.PhaseRunning, 6,
			"exit code 2; waiting for the job specification", opNone},
		{"batch instance completes", run(0), exit(0), batch, stageTerminal, api.PhaseComplete, 7, "exit code 0",
			opRemove},
		{"restart limit reached", run(0), exit(1), once, stageTerminal, api.PhaseFailed, 7,
			"exit code 1; restarts are disabled", opRemove},
		{"asked to stop", run(0), evStop{Reason: "stopped"}, forever, stageStopping, api.PhaseRunning, 5, "", opStop},
		{"asked to stop before a start", waiting, evStop{Reason: "stopped"}, forever, stageTerminal, api.PhaseComplete,
			6, "stopped", opNone},
		{"stop during a start", starting, evStop{Reason: "stopped"}, forever, stageStopping,
			api.PhasePreparing, 5, "", opNone},
		{"start returns after a stop", with(starting, func(a *allocation) {
			a.Stage, a.StopReason = stageStopping,
				"stopped"
		}),
			evStarted{Handle: run(0).Instance, At: at(1)}, forever, stageStopping, api.PhasePreparing, 5, "", opStop},
		{"a start that was cancelled", with(starting, func(a *allocation) {
			a.Stage, a.StopReason = stageStopping,
				"stopped"
		}),
			evStartFailed{Err: errors.New("cancelled")}, forever, stageTerminal, api.PhaseComplete, 6, "stopped",
			opNone},
		{"an exit before its start returns", starting, exit(1), forever, stageStarting, api.PhasePreparing, 5, "",
			opNone},
		{"a start after its exit", with(starting, func(a *allocation) {
			a.Exit = &driver.Exit{Code: 1,
				FinishedAt: at(2)}
		}),
			evStarted{Handle: run(0).Instance, At: at(1)}, forever, stagePending, api.PhasePending, 8,
			"exit code 1; restart 1 in 1s", opRemove},
		{"a start that fails", starting, evStartFailed{Err: errors.New("no such image")}, forever, stagePending,
			api.PhasePending, 7,
			"start failed: no such image; restart 1 in 1s", opNone},
		{"permanent start failure", starting, evStartFailed{Err: &driver.StartError{Failure: api.FailureStart,
			Permanent: true, Err: errors.New("bad name")}},
			forever, stagePending, api.PhasePending, 7, "start failed: bad name; restart 1 in 5m", opNone},
		{"a batch instance that was stopped outside of Cube", run(0),
			evExited{Key: driver.Key{Allocation: 7}, Exit: driver.Exit{Interrupted: true, FinishedAt: at(2)}}, batch,
			stagePending, api.PhasePending, 8,
			"exit code 0; stopped outside of Cube; restart 1 in 1s", opRemove},
		{"an image that does not exist", starting, evStartFailed{Err: &driver.StartError{Failure: api.FailureImage,
			Permanent: true, Err: errors.New("image web:9 not found")}},
			forever, stagePending, api.PhasePending, 7, "start failed: image web:9 not found; restart 1 in 5m", opNone},
		{"a port that is taken", starting, evStartFailed{Err: fmt.Errorf("start: %w",
			&driver.StartError{Failure: api.FailurePortTaken, Port: 80, Err: errors.New("port 80 is taken")})},
			forever, stageTerminal, api.PhaseFailed, 8, "start failed: start: port 80 is taken", opNone},
		{"progress", starting, evProgress{Message: textReason(api.ReasonProgress, "pulling\nredis")}, forever,
			stageStarting, api.PhasePreparing, 6,
			"pulling redis", opNone},
		{"late progress update", run(0), evProgress{Message: "pulling"}, forever, stageRunning, api.PhaseRunning, 5, "",
			opNone},
		{"stopped", stopping, evStopped{}, forever, stageTerminal, api.PhaseComplete, 7, "stopped", opRemove},
		{"a stop that fails", stopping, evStopped{Err: errors.New("no answer")}, forever, stageStopping,
			api.PhaseRunning, 6, "stop failed: no answer; retrying in 1s", opNone},
		{"time passes", waiting, evTick{}, forever, stagePending, api.PhasePending, 5, "", opNone},
		{"orphan deadline expired", with(run(0), func(a *allocation) { a.OrphanDeadline = at(10) }), evTick{},
			forever, stageStopping, api.PhaseRunning, 5, "", opStop},
		{"orphan deadline pending", with(run(0), func(a *allocation) { a.OrphanDeadline = at(11) }), evTick{}, forever,
			stageRunning, api.PhaseRunning, 5, "", opNone},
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
func nextEvent(t *rapid.T, a *allocation, exists map[driver.Handle]bool, now int) any {
	switch rapid.IntRange(0, 9).Draw(t, "event") {
	case 0:
		return evStop{Reason: "stopped"}
	case 1:
		return evTick{}
	case 2:
		return evExited{Key: a.key(), Exit: driver.Exit{Code: rapid.IntRange(0, 2).Draw(t, "code"),
			FinishedAt: at(now)}}
	}
	if a.Stage == stageStarting || a.Stage == stageStopping && !a.hasInstance() {
		if rapid.Bool().Draw(t, "starts") {
			h := driver.Handle{Key: a.key(), Data: fmt.Sprintf("i%d", len(exists)+now*100)}
			exists[h] = true
			return evStarted{Handle: h, At: at(now)}
		}
		return evStartFailed{Err: errors.New("no")}
	}
	failed := rapid.SampledFrom([]error{nil, errors.New("no answer")}).Draw(t, "failed")
	switch do, _ := a.next(at(now), true, true); do {
	case opStart:
		return evStarting{}
	case opStop:
		return evStopped{Err: failed}
	case opRemove:
		if failed == nil {
			delete(exists, a.Old[0])
		}
		return evRemoved{Handle: a.Old[0], Err: failed}
	}
	return evTick{}
}

// TestRandomEvents checks invariants after random events: sequence numbers increase, progress never goes backwards, a
// terminal status is final, and no instance is forgotten.
func TestRandomEvents(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := &policy{Restart: api.Restart{Attempts: rapid.IntRange(-1, 3).Draw(t, "attempts"), Interval: time.Minute,
			Delay:    time.Second,
			MaxDelay: 8 * time.Second, Mode: rapid.SampledFrom([]string{api.RestartDelay, api.RestartFail}).Draw(t,
				"mode")},
			Batch: rapid.Bool().Draw(t, "batch")}
		a := newAllocation(&api.Assignment{ID: 7, Job: "web", Task: "web", Version: 1})
		a = adopt(&a, 7, nil, p, at(0))
		exists := map[driver.Handle]bool{}
		now := 0
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			now += rapid.IntRange(0, 5).Draw(t, "seconds")
			before := a
			ev := nextEvent(t, &a, exists, now)
			a = step(a, ev, p, at(now))
			if a.Status.Seq < before.Status.Seq || a.Status != before.Status && a.Status.Seq == before.Status.Seq {
				t.Fatalf("after %#v status %+v follows %+v", ev, a.Status, before.Status)
			}
			if api.ProgressLess(a.Status.Restarts, a.Status.Phase, before.Status.Restarts, before.Status.Phase) ||
				before.Status.Phase.Terminal() && a.Status.Phase != before.Status.Phase {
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
