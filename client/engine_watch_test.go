package client

import (
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/client/core/state"
	"cube/internal/model"
)

func withoutRestarts(j *api.Job) {
	j.Tasks[0].Restart = api.Restart{Mode: api.RestartFail, Interval: time.Hour, Delay: time.Minute}
}

func TestEngineFailureIsNotChargedToTheTask(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		j := job(nil, withoutRestarts)
		killed, erased := w.s.place(w.c.NodeID(), j, 0), w.s.place(w.c.NodeID(), j, 1)
		w.after(time.Second)
		w.engine.Erase(erased)
		w.engine.Crash()
		late := w.s.place(w.c.NodeID(), j, 2)
		w.after(10 * time.Minute)
		w.wantMessage(killed, 0, api.PhaseRunning, "Docker is not responding, and neither is the instance")
		w.wantMessage(late, 0, api.PhasePreparing, "waiting for Docker, which is not responding")
		w.engine.Recover()
		w.after(3 * time.Second)
		for id, restarts := range map[api.ID]uint32{killed: 1, erased: 1, late: 0} {
			if st := w.wantPhase(id, restarts, api.PhaseRunning); st.Failure != model.FailureNone {
				t.Errorf("after the outage: %+v", st)
			}
		}
		w.wantCount(3)
	})
}

func TestHungEngineFailsNoCommandCheck(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		id := w.s.place(w.c.NodeID(), job(nil, func(j *api.Job) {
			j.Tasks[0].Checks = []api.Check{{Name: "ok", Type: api.CheckExec, Command: []string{"echo"},
				Interval: time.Second, Timeout: time.Second, FailuresBeforeCritical: 1, RestartAfter: 1}}
		}), 0)
		w.after(time.Minute)
		w.engine.Freeze()
		w.after(time.Minute)
		w.wantMessage(id, 0, api.PhaseRunning, "Docker is not responding, but the instance still answers")
		w.engine.Recover()
		w.after(time.Minute)
		w.wantMessage(id, 0, api.PhaseRunning, "")
	})
}

// stalledDisk is a store whose writes wait until resume is closed.
type stalledDisk struct {
	state.Store
	resume chan struct{}
}

func (d stalledDisk) Save(b *state.Changes) error {
	<-d.resume
	return d.Store.Save(b)
}

func TestStalledDiskIsAnOutage(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		id := w.s.place(w.c.NodeID(), job(nil), 0)
		w.after(time.Minute)
		w.down()
		resume := make(chan struct{})
		w.alter = func(c *Client) {
			c.save.WrapStore(func(st state.Store) state.Store { return stalledDisk{st, resume} })
		}
		w.up()
		w.after(30 * time.Second)
		if !w.c.node.Describe().EngineDown() {
			t.Error("the node doesn't report its stalled disk")
		}
		w.wantMessage(id, 0, api.PhaseRunning, "the node's disk is not responding")
		close(resume)
		w.after(3 * time.Second)
		if w.c.node.Describe().Unhealthy() {
			t.Error("the node is still unhealthy")
		}
		w.wantMessage(id, 0, api.PhaseRunning, "")
	})
}

func TestClientSaysWhatWaitsForAServer(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		w.s.place(w.c.NodeID(), job(nil, func(j *api.Job) { j.Type = api.JobBatch }), 0)
		w.after(time.Minute)
		w.down()
		w.engine.Crash()
		w.engine.Recover()
		w.tune = func(c *Config) { c.Joined = func() bool { return false } }
		w.up()
		w.after(time.Minute)
		if got := w.c.Waiting(t.Context()); len(got) != 1 || !strings.Contains(got[0], "[0] (it is a batch run") {
			t.Errorf("waiting = %q, want the batch run", got)
		}
	})
}
