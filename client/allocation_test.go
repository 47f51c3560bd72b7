package client

import (
	"testing"
	"time"

	"cube/client/driver"
)

func TestNext(t *testing.T) {
	waiting := with(run(0), func(a *allocation) { a.Stage, a.Instance, a.Due = stagePending, driver.Handle{}, at(20) })
	old := func(a *allocation) { a.Old = []driver.Handle{{Data: "old"}} }
	for _, c := range []struct {
		name  string
		a     allocation
		now   int
		start bool
		do    op
		wake  time.Time
	}{
		{"runs", run(0), 10, true, opNone, time.Time{}},
		{"too early", waiting, 10, true, opNone, at(20)},
		{"in time", waiting, 20, true, opStart, time.Time{}},
		{"no start before registration", waiting, 30, false, opNone, time.Time{}},
		{"old instance is removed first", with(waiting, old), 20, true, opRemove, time.Time{}},
		{"removal is backing off", with(waiting, func(a *allocation) { old(a); a.RemoveAt = at(25) }), 20, true,
			opStart, time.Time{}},
		{"one at a time", with(waiting, func(a *allocation) { a.busy = opRemove }), 20, true, opNone, time.Time{}},
		{"earliest deadline wins", with(waiting, func(a *allocation) { old(a); a.RemoveAt = at(15) }), 10, true, opNone,
			at(15)},
		{"waits for the driver", with(run(0), func(a *allocation) { a.Stage = stageUnknown }), 10, true,
			opNone, time.Time{}},
		{"wakes at the orphan deadline", with(run(0), func(a *allocation) { a.OrphanDeadline = at(30) }), 10, true,
			opNone, at(30)},
	} {
		if do, wake := c.a.next(at(c.now), c.start, true); do != c.do || !wake.Equal(c.wake) {
			t.Errorf("%s: %d, %v; want %d, %v", c.name, do, wake, c.do, c.wake)
		}
	}
}
