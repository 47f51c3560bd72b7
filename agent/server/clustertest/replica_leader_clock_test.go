package clustertest

import (
	"context"
	"testing"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
	"cube/internal/test/cubetest"
	"cube/internal/test/memnet"
)

// TestClockAhead checks that timers still work after an earlier leader's clock was a year ahead: something that expires
// in ten minutes still does so.
func TestClockAhead(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := cubetest.Empty(t)
		m := c.StartServer(1, "s1")
		cubetest.LeaderOf(m)
		ahead, err := (&fsm.Command{At: time.Now().AddDate(1, 0, 0).UnixNano(), Body: &fsm.Reap{}}).Encode()
		if err != nil {
			t.Fatal(err)
		}
		if err := m.Replica.Raft().Apply(ahead, 0).Error(); err != nil {
			t.Fatal(err)
		}
		m.RestartLeadership()

		n := c.FakeNode(1)
		n.Connect(m)
		n.Register(m)
		m.Register(cubetest.Job("web", 1))
		a := n.Poll().Assignments[0]
		taken := model.AllocationStatus{ID: a.ID, Seq: a.Seq + 1, Phase: api.PhaseFailed,
			Failure: model.FailurePortTaken,
			Port:    8080}
		if _, err := m.Dispatcher.Report(context.Background(),
			&rpc.Report{Node: n.Row.ID, Incarnation: n.Row.Incarnation,
				Statuses: []model.AllocationStatus{taken}}); err != nil {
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
