package scheduling

import (
	"testing"
	"testing/synctest"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/model"
)

func TestBacklogHoldsBackItsCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newTenants(t)
		s := &Service{admission: newAdmission(c.Machine.Snapshot)}
		add := func(who string) error {
			_, err := s.AddWork(t.Context(), api.WriteMeta{Who: who}, func() (*api.Registered, error) {
				return &api.Registered{Jobs: []api.RegisteredJob{{Name: "web", Evaluation: "e"}}}, nil
			})
			return err
		}
		passes := func(what, who string, n int) {
			t.Helper()
			for began := time.Now(); n > 0; n-- {
				if err := add(who); err != nil || time.Since(began) > 0 {
					t.Fatalf("%s: got %v after %s", what, err, time.Since(began))
				}
			}
		}
		trickles := func(what string) {
			t.Helper()
			results, accepted, began := make(chan error), 0, time.Now()
			for range 100 {
				go func() { results <- add("ci") }()
			}
			for range 100 {
				if err := <-results; err == nil {
					accepted++
				} else if api.CodeOf(err) != api.CodeBusy {
					t.Errorf("%s: %v", what, err)
				}
			}
			if accepted < 9 || accepted > 11 || time.Since(began) != admissionWait {
				t.Fatalf("%s: accepted %d in %s", what, accepted, time.Since(began))
			}
		}
		c.Apply(&fsm.RegisterJobs{Jobs: []*api.Job{service("web", 1, 100, 64)}})
		passes("no backlog yet", "ci", 2*backlogBurst)
		time.Sleep(maxLag)
		passes("a burst", "ci", backlogBurst)
		trickles("the scheduler is behind")
		passes("another caller", "alice", 100)
		c.settle()
		passes("the job is blocked", "ci", 100)
		c.addNode()
		trickles("the node is behind")
		c.Report(api.HealthUnknown)
		passes("the cluster has caught up", "ci", 100)
		for row := range c.Machine.Snapshot().JobRows("web") {
			crashed := []model.AllocationStatus{{ID: row.ID, Seq: row.Seq + 1, Phase: api.PhasePending, Restarts: 1}}
			c.Apply(&fsm.UpdateStatuses{Reports: []fsm.NodeReport{{Node: row.Node, Statuses: crashed}}})
		}
		passes("the instance waits for a restart", "ci", 100)
	})
}
