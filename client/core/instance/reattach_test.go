package instance

import (
	"cmp"
	"fmt"
	"testing"
	"time"

	"cube/api"
	"cube/client/driver"
)

func TestAdopt(t *testing.T) {
	p := &Policy{Restart: api.DefaultRestart(), MinHealthy: time.Hour}
	look := with(run(2), func(a *State) { a.Stage = StageUnknown })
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
		known    *State
		found    []driver.Instance
		stage    Stage
		restarts uint32
		run      string
		old      int
	}{
		{"it runs", &look, []driver.Instance{in(2, true)}, StageRunning, 2, "i2", 0},
		{"exited", &look, []driver.Instance{in(2, false)}, StagePending, 3, "", 1},
		{"missing", &look, nil, StagePending, 3, "", 0},
		{"leftover previous instance", &look, []driver.Instance{in(1, false), in(2, true)}, StageRunning, 2, "i2", 1},
		{"newer than the state file", &look, []driver.Instance{in(3, true)}, StageRunning, 3, "i3", 0},
		{"different version", &look, []driver.Instance{in(2, true, other)}, StagePending, 3, "", 1},
		{"different task", &look, []driver.Instance{in(2, true, func(i *driver.Instance) { i.Task = "db" })},
			StagePending, 3, "", 1},
		{"the state file is lost", nil, []driver.Instance{in(4, false), in(5, true)}, StageRunning, 5, "i5", 1},
		{"the state file is lost, and it has ended", nil, []driver.Instance{in(5, false)}, StagePending, 6, "", 1},
		{"wanted gone", new(with(look, func(a *State) { a.StopReason = "stopped" })),
			[]driver.Instance{in(2, true)}, StageStopping, 2, "i2", 0},
		{"stopped and missing", new(with(look, func(a *State) { a.StopReason = "stopped" })), nil,
			StageTerminal, 3, "", 0},
		{"already terminal", new(with(run(2), func(a *State) { a.finish(api.PhaseFailed, ""); a.Old = nil })),
			[]driver.Instance{in(2, true)}, StageTerminal, 2, "", 1},
	} {
		a := *cmp.Or(c.known, &State{})
		a.adopt(7, c.found, p, at(10))
		if a.Stage != c.stage || a.Status.Restarts != c.restarts || a.Instance.Data != c.run || len(a.Old) != c.old ||
			(a.Job == "" && len(c.found) > 0) {
			t.Errorf("%s: stage %d, %d restarts, runs %q, old %v; want stage %d, %d restarts, runs %q, %d old", c.name,
				a.Stage, a.Status.Restarts, a.Instance.Data, a.Old, c.stage, c.restarts, c.run, c.old)
		}
	}
}

func TestUnfinishedStartIsNoRestart(t *testing.T) {
	p := &Policy{Restart: api.DefaultRestart()}
	a := with(run(0), func(a *State) { a.Stage = StageUnknown })
	found := driver.Instance{Handle: a.Instance, Job: "web", Task: "web", Version: 1, Unstarted: true}
	a.adopt(a.ID, []driver.Instance{found}, p, at(10))
	if a.Status.Restarts != 0 || a.Stage != StagePending || !a.waitsForOld() {
		t.Errorf("got %+v, want the same run to start once the container is removed", a)
	}
}
