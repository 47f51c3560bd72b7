package instance

import (
	"testing"
	"time"

	"cube/api"
	"cube/api/brief"
	"cube/api/reason"
	"cube/api/wording"
	"cube/client/driver"
)

func TestExitReason(t *testing.T) {
	for want, x := range map[string]driver.Exit{
		"exit code 0":                          {},
		"exit code 1":                          {Code: 1},
		"exit code 137 (SIGKILL)":              {Code: 137},
		"exit code 143 (SIGTERM)":              {Code: 143, Signal: 15},
		"exit code 139 (SIGSEGV)":              {Code: 139, Signal: 11},
		"exit code 139 (SIGSEGV); core dumped": {Code: 139, Message: "core dumped"},
		"exit code 192":                        {Code: 192},
		"out of memory (limit 64 MiB)":         {Code: 137, Signal: 9, OOM: true},
		"exit code 1; one of its processes ran out of memory (limit 64 MiB)": {Code: 1, OOM: true},
		"exit code 127 (command not found); no such command": {Code: 127,
			Message: "no such command"},
		"exit code 255": {Code: 255},
		"it is gone":    {Code: -1, Message: "it is gone"},
	} {
		if got := wording.Reason(exitReason(x, 64)); got != want {
			t.Errorf("%+v: %q, want %q", x, got, want)
		}
	}
}

func TestFormatDuration(t *testing.T) {
	for d, want := range map[time.Duration]string{
		0: "0s", time.Second: "1s", 90 * time.Second: "1m30s", time.Minute: "1m", 20 * time.Minute: "20m",
		time.Hour:               "1h",
		time.Hour + time.Minute: "1h1m", time.Hour + time.Second: "1h0m1s", 1234567 * time.Microsecond: "1.235s",
	} {
		if got := brief.Duration(rounded(d)); got != want {
			t.Errorf("brief(%d) = %s, want %s", d, got, want)
		}
	}
}

func TestNeverRestartsOnlyAppliesToTheProgram(t *testing.T) {
	p := &Policy{Restart: api.DefaultRestart(), MayComplete: true, HasDependencies: true}
	p.Restart.Condition = api.RestartNever
	for x, want := range map[driver.Exit]api.Phase{
		{}:                  api.PhaseComplete,
		{Code: 1}:           api.PhaseFailed,
		{Interrupted: true}: api.PhaseFailed,
		{Interrupted: true, KilledBy: reason.EngineStopped}: api.PhasePending,
		{Code: 255, KilledBy: reason.Rebooted}:              api.PhasePending,
		goneExit(at(1)):                                     api.PhasePending,
	} {
		a := run(0)
		a = step(a, Exited{Key: a.Key(), Exit: x}, p, at(1))
		if a.Status.Phase != want {
			t.Errorf("%+v: %s, want %s", x, a.Status.Phase, want)
		}
	}

	a := step(run(0), ShuttingDown{}, p, at(1))
	for i := 0; i < 100 && !a.Ended(); i++ {
		a = step(a, Started{Handle: driver.Handle{Key: a.Key()}, At: at(2)}, p, at(2))
		a = step(a, Exited{Key: a.Key(), Exit: driver.Exit{Code: 1}}, p, at(3))
	}
	if a.Status.Restarts != 8 {
		t.Errorf("an instance that crashes after a reboot restarted %d times, want 8", a.Status.Restarts)
	}
}

func TestScheduledRunIsNeverStartedAgain(t *testing.T) {
	task := api.DefaultTask("report")
	task.Restart = api.DefaultPeriodicRestart()
	p := NewPolicy(&api.Job{Type: api.JobBatch, Scheduled: true, Tasks: []*api.Task{task}}, task, false)
	first := run(0)
	for _, event := range []Event{
		Exited{Key: first.Key(), Exit: driver.Exit{Code: 1}},
		Exited{Key: first.Key(), Exit: driver.Exit{Code: 255, KilledBy: reason.Rebooted}},
		Exited{Key: first.Key(), Exit: driver.Exit{Interrupted: true, KilledBy: reason.EngineStopped}},
		Exited{Key: first.Key(), Exit: goneExit(at(1))},
		ShuttingDown{},
		Stop{Reason: reason.AgentStopped.New()},
	} {
		a := step(first, event, p, at(1))
		if a.Stage == StageStopping {
			a = step(a, Stopped{}, p, at(2))
		}
		if a.Status.Phase != api.PhaseFailed || a.Status.Failure.PreventsStart() {
			t.Errorf("%T%+[1]v: got %+v", event, a.Status)
		}
	}
	if a := step(first, FileChanged{File: "app.conf"}, p, at(1)); a.Stage != StageRunning {
		t.Errorf("a changed file has led to %+v", a.Status)
	}

	waiting := State{ID: first.ID}
	a := step(waiting, CannotStart{Ref: waiting.Ref(), Reason: reason.DiskStalled.New()}, p, at(1))
	if !a.Ended() || !a.Status.Failure.PreventsStart() {
		t.Errorf("a run that can't start is not handed back: %+v", a.Status)
	}
}
