package server

import (
	"context"
	"testing"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/lib/rpc"
	"cube/internal/memnet"
)

// TestClockAhead checks that timers still work after an earlier leader's clock was a year ahead: something that expires
// in ten minutes still does so.
func TestClockAhead(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newCluster(t)
		m := c.start(1, "s1", t.TempDir(), nil)
		leaderOf(m)
		ahead, err := (&fsm.Command{At: time.Now().AddDate(1, 0, 0).UnixNano(), Body: &fsm.Reap{}}).Encode()
		if err != nil {
			t.Fatal(err)
		}
		if err := m.Raft().Apply(ahead, 0).Error(); err != nil {
			t.Fatal(err)
		}
		m.renew()

		n := c.node(1)
		n.connect(m)
		n.register(m)
		m.register(job("web", 1))
		a := n.poll().Assignments[0]
		taken := api.AllocationStatus{ID: a.ID, Seq: a.Seq + 1, Phase: api.PhaseFailed, Failure: api.FailurePortTaken,
			Port: 8080}
		if _, err := m.Report(context.Background(),
			&rpc.Report{Node: n.row.ID, Incarnation: n.row.Incarnation,
				Statuses: []api.AllocationStatus{taken}}); err != nil {
			t.Fatal(err)
		}
		if m.Snapshot().Due() == 0 {
			t.Fatal("the port is not in quarantine")
		}
		time.Sleep(11 * time.Minute)
		if due := m.Snapshot().Due(); due != 0 {
			t.Errorf("the port is still in quarantine for %s", time.Until(time.Unix(0, due)))
		}
	})
}
