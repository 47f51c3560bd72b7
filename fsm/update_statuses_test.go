package fsm

import (
	"strings"
	"testing"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

func TestStatusOnlyMovesForward(t *testing.T) {
	for _, tc := range []struct {
		name    string
		status  model.AllocationStatus // the stored status has Seq 5 and is running after one restart
		phase   api.Phase
		message api.Reason
	}{
		{"a newer message", model.AllocationStatus{Seq: 6, Restarts: 1, Phase: api.PhaseRunning, Message: "new"},
			api.PhaseRunning, "new"},
		{"the same again", model.AllocationStatus{Seq: 5, Restarts: 1, Phase: api.PhaseRunning, Message: "new"},
			api.PhaseRunning, "old"},
		{"a late one", model.AllocationStatus{Seq: 4, Restarts: 1, Phase: api.PhaseComplete, Message: "new"},
			api.PhaseRunning, "old"},
		{"a step back", model.AllocationStatus{Seq: 6, Restarts: 1, Phase: api.PhasePreparing, Message: "new"},
			api.PhaseRunning, "old"},
		{"a restart back", model.AllocationStatus{Seq: 6, Phase: api.PhaseRunning, Message: "new"}, api.PhaseRunning,
			"old"},
		{"the next restart", model.AllocationStatus{Seq: 6, Restarts: 2, Phase: api.PhasePreparing, Message: "new"},
			api.PhasePreparing, "new"},
		{"the end", model.AllocationStatus{Seq: 6, Restarts: 1, Phase: api.PhaseFailed}, api.PhaseFailed, ""},
		{"lost is not a client's word", model.AllocationStatus{Seq: 6, Restarts: 1, Phase: api.PhaseLost},
			api.PhaseRunning, "old"},
		{"no phase at all", model.AllocationStatus{Seq: 6, Restarts: 1, Phase: 77}, api.PhaseRunning, "old"},
		{"too long a message", model.AllocationStatus{Seq: 6, Restarts: 1, Phase: api.PhaseRunning,
			Message: reason.Join(reason.FromText(strings.Repeat("é", 170)),
				reason.FromText(strings.Repeat("é", 170)))},
			api.PhaseRunning, reason.FromText(strings.Repeat("é", 170))},
	} {
		t.Run(tc.name, func(t *testing.T) {
			c := newCluster(t)
			c.nodes("n1")
			c.register(testJob("web", api.JobService, 1))
			id := c.run("web", 1, "n1")[0]
			c.report(id, api.PhaseRunning, func(st *model.AllocationStatus) {
				st.Seq = 5
				st.Restarts = 1
				st.Message = "old"
			})
			tc.status.ID = id
			c.ok(&UpdateStatuses{Reports: []NodeReport{{Node: "n1", Statuses: []model.AllocationStatus{tc.status}}}})
			st, _ := c.m.Snapshot().AllocationStatusOf(id)
			equal(t, "phase", st.Phase, tc.phase)
			equal(t, "message", st.Message, tc.message)
		})
	}
}

// TestHealthOnlyWhileRunning checks that an instance only has a health status while it is running, and that the job's
// evaluation wakes up when the instance becomes healthy.
func TestHealthOnlyWhileRunning(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1")
	c.register(testJob("web", api.JobService, 2))
	id := c.run("web", 2, "n1")[0]
	c.register(testJob("web", api.JobService, 3))
	p := c.plan("web", api.EvalBlocked)
	waits := func(what string, runnable bool) {
		t.Helper()
		equal(t, what+" wakes waiting jobs", len(c.runnable()) > 0, runnable)
		p = c.plan("web", api.EvalBlocked)
		c.ok(&CommitPlan{Plan: p})
	}
	c.ok(&CommitPlan{Plan: p})
	is := func(phase api.Phase, says, want api.HealthStatus, healthy int) {
		t.Helper()
		c.report(id, phase, health(says))
		s := c.m.Snapshot()
		row, _ := s.Row(id)
		st, _ := s.AllocationStatusOf(id)
		a, _ := s.Allocation(id)
		if row.Health != want || st.Health != want || a.Health != want || s.Summary("web").Healthy != healthy {
			t.Fatalf("%v and %v: row %v, status %v, API view %v, %d healthy; want %v and %d", phase, says, row.Health,
				st.Health, a.Health,
				s.Summary("web").Healthy, want, healthy)
		}
	}
	is(api.PhasePreparing, api.HealthHealthy, api.HealthUnknown, 0)
	waits("a start that is in flight", false)
	is(api.PhaseRunning, api.HealthUnknown, api.HealthUnknown, 0)
	waits("an instance that runs", true)
	is(api.PhaseRunning, api.HealthHealthy, api.HealthHealthy, 1)
	waits("one that is healthy", true)
	is(api.PhaseRunning, api.HealthUnhealthy, api.HealthUnhealthy, 0)
	waits("one that falls ill", false)
	is(api.PhaseRunning, 77, api.HealthUnknown, 0)
	is(api.PhaseRunning, api.HealthHealthy, api.HealthHealthy, 1)
	c.ok(&NodesDown{Nodes: []string{"n1"}, Reason: "silent"})
	row, _ := c.m.Snapshot().Row(id)
	equal(t, "what is lost is", row.Health, api.HealthUnknown)
	equal(t, "healthy", c.m.Snapshot().Summary("web").Healthy, 0)
}

func TestTerminalStatusIsFinal(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1")
	c.register(testJob("web", api.JobService, 1))
	id := c.run("web", 1, "n1")[0]
	c.report(id, api.PhaseComplete)
	c.report(id, api.PhaseRunning, func(st *model.AllocationStatus) { st.Restarts = 9 })
	equal(t, "phase", c.phase(id), api.PhaseComplete)
	equal(t, "cause of the evaluation after a service ended", c.m.Snapshot().Open("web").Cause, api.CauseAllocEnded)
	c.refused(api.CodeConflict, &StopAllocation{ID: id})
	c.refused(api.CodeNotFound, &StopAllocation{ID: 12345})
}

func TestReportsAboutOtherNodes(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1", "n2")
	c.register(testJob("web", api.JobService, 1))
	id := c.run("web", 1, "n1")[0]
	st := []model.AllocationStatus{{ID: id, Seq: 1, Phase: api.PhaseRunning}, {ID: 77, Seq: 1}}
	r := c.ok(&UpdateStatuses{Reports: []NodeReport{{Node: "n2", Statuses: st}, {Node: "n9", Statuses: st[:1]},
		{Node: "n1", Statuses: st}}})
	equals(t, "unknown", r.Unknown, []api.ID{id, 77, id, 77})
	equal(t, "phase", c.phase(id), api.PhaseRunning)
}
