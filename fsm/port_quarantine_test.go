package fsm

import (
	"testing"
	"time"

	"cube/api"
	"cube/internal/model"
)

func TestPortInUseIsQuarantined(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1", "n2")
	c.register(testJob("web", api.JobService, 2))
	p := c.plan("web", api.EvalPending)
	c.put(p, 0, "n2", 8080)
	c.ok(&CommitPlan{Plan: p})
	id := c.live("web")[0]
	equal(t, "held", c.m.Snapshot().PortHeld(1, 8080), true)
	equal(t, "held elsewhere", c.m.Snapshot().PortHeld(0, 8080), false)
	c.report(id, api.PhaseFailed, func(st *model.AllocationStatus) {
		st.Failure, st.Port = model.FailurePortTaken,
			8080
	})
	s := c.m.Snapshot()
	equal(t, "held", s.PortHeld(1, 8080), false)
	equal(t, "quarantine", s.Quarantine(1, 8080), minQuarantine)
	equal(t, "due", s.Due(), c.at+int64(minQuarantine))

	p = c.plan("web", api.EvalBlocked)
	c.put(p, 0, "n2", 8080)
	equal(t, "accepted", c.ok(&CommitPlan{Plan: p}).Accepted, 0)
	c.ok(&CommitPlan{Plan: c.plan("web", api.EvalBlocked)})
	equals(t, "runnable", c.runnable(), nil)
	c.wait(minQuarantine)
	c.ok(&Reap{})
	equal(t, "quarantine", c.m.Snapshot().Quarantine(1, 8080), time.Duration(0))
	equals(t, "runnable", c.runnable(), []string{"web"})
	c.wait(maxQuarantine)
	c.ok(&Reap{})
	equal(t, "due", c.m.Snapshot().Due(), 0)
	for _, at := range [][2]int{{-1, 80}, {2, 80}, {0, 0}, {0, 65536 + 80}} {
		equal(t, "nonsense", s.PortHeld(at[0], at[1]) || s.Quarantine(at[0], at[1]) > 0, false)
	}
}

// TestQuarantineGrows checks that quarantines get longer while a port stays in use, so that failed starts become less
// frequent. It also checks that the duration resets after a long time without conflicts.
func TestQuarantineGrows(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1")
	c.register(testJob("web", api.JobService, 1))
	take := func() time.Duration {
		p := c.plan("web", api.EvalPending)
		c.put(p, 0, "n1", 8080)
		c.ok(&CommitPlan{Plan: p})
		c.report(c.live("web")[0], api.PhaseFailed, func(st *model.AllocationStatus) {
			st.Failure, st.Port = model.FailurePortTaken, 8080
		})
		wait := c.m.Snapshot().Quarantine(0, 8080)
		c.wait(wait)
		c.ok(&Reap{})
		return wait
	}
	for _, want := range []time.Duration{5 * time.Second, 10 * time.Second, 20 * time.Second, 40 * time.Second,
		80 * time.Second, 160 * time.Second, 320 * time.Second, maxQuarantine, maxQuarantine} {
		equal(t, "quarantine", take(), want)
	}
	c.wait(maxQuarantine)
	c.ok(&Reap{})
	equal(t, "quarantine after a long time", take(), minQuarantine)
}
