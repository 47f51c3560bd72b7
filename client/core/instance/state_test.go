package instance

import (
	"encoding/json"
	"testing"
	"time"

	"cube/client/driver"
)

func TestNext(t *testing.T) {
	waiting := with(run(0), func(a *State) { a.Stage, a.Instance, a.Due = StagePending, driver.Handle{}, at(20) })
	old := func(a *State) { a.Old = []driver.Handle{{Data: "old"}} }
	for _, c := range []struct {
		name  string
		a     State
		now   int
		start bool
		do    Op
		wake  time.Time
	}{
		{"runs", run(0), 10, true, OpNone, time.Time{}},
		{"too early", waiting, 10, true, OpNone, at(20)},
		{"in time", waiting, 20, true, OpStart, time.Time{}},
		{"no start before registration", waiting, 30, false, OpNone, time.Time{}},
		{"old instance is removed first", with(waiting, old), 20, true, OpRemove, time.Time{}},
		{"removal is backing off", with(waiting, func(a *State) { old(a); a.RemoveAt = at(25) }), 20, true,
			OpStart, time.Time{}},
		{"one at a time", with(waiting, func(a *State) { a.Busy = OpRemove }), 20, true, OpNone, time.Time{}},
		{"earliest deadline wins", with(waiting, func(a *State) { old(a); a.RemoveAt = at(15) }), 10, true, OpNone,
			at(15)},
		{"waits for the driver", with(run(0), func(a *State) { a.Stage = StageUnknown }), 10, true,
			OpNone, time.Time{}},
	} {
		if do, wake := c.a.next(at(c.now), c.start, true); do != c.do || !wake.Equal(c.wake) {
			t.Errorf("%s: %d, %v; want %d, %v", c.name, do, wake, c.do, c.wake)
		}
	}
}

// A saved call would still be in flight after an agent restart, and would block its allocation forever.
func TestTransientFieldsAreNotSaved(t *testing.T) {
	a := run(0)
	want, _ := json.Marshal(a)
	a.transient = transient{Busy: OpStop, Queued: true, Wake: at(1)}
	if got, err := json.Marshal(a); err != nil || string(got) != string(want) {
		t.Errorf("got %s, %v; want %s", got, err, want)
	}
}
