package clustertest

import (
	"fmt"
	"slices"
	"sync"
	"testing"

	"cube/agent/server/core/replica"
	"cube/api"
	"cube/fsm"
	"cube/internal/test/cubetest"
	"cube/internal/test/memnet"
)

// Each job gets a volume and a second instance at the same time, while other entries keep making verdicts stale.
func TestConcurrentCommandsDoNotSlipPastTheGuard(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		m := cubetest.LeaderOf(cubetest.Empty(t).StartServer(1, "s1", cubetest.Dev))
		apply := func(body fsm.Body, allowed ...api.Code) {
			_, err := m.Replica.Apply(body, replica.Origin{})
			if err != nil && !slices.Contains(allowed, api.CodeOf(err)) {
				t.Errorf("%T: %v", body, err)
			}
		}
		var users sync.WaitGroup
		for i := range 30 {
			name := fmt.Sprint("db", i)
			apply(&fsm.RegisterJobs{Jobs: []*api.Job{cubetest.Job(name, 1)}})
			users.Go(func() { apply(&fsm.ScaleJob{Name: name, Count: 2}, api.CodeDataLoss) })
			users.Go(func() { apply(databases(name, 1)) })
			users.Go(func() {
				for range 10 {
					apply(&fsm.RecordAccess{})
				}
			})
		}
		users.Wait()
		for j := range m.Replica.Snapshot().Jobs() {
			if task := j.Tasks[0]; task.Count != 1 || len(task.Volumes) != 1 {
				t.Errorf("job %s has %d instances and %d volumes", j.Name, task.Count, len(task.Volumes))
			}
		}
	})
}

func TestRefusedCommandOnlyLeavesItsAuditEntry(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		m := cubetest.LeaderOf(cubetest.Empty(t).StartServer(1, "s1", cubetest.Dev))
		before := m.Replica.Snapshot().AuditTail().Head.Seq
		_, err := m.Replica.Apply(databases("db", 2), replica.Origin{Audit: &api.AuditEntry{Who: "ada"}})
		cubetest.WantCode(t, err, api.CodeDataLoss)
		tail := m.Replica.Snapshot().AuditTail()
		e, _ := api.ParseAuditLine(tail.Lines[len(tail.Lines)-1])
		if e.Seq != before+1 || e.Object != "db" || e.Result != api.AuditFailed || e.Error != api.CodeDataLoss {
			t.Errorf("got the audit entry %+v", e)
		}
	})
}

func databases(name string, count int) fsm.Body {
	j := cubetest.Job(name, count)
	j.Tasks[0].Volumes = []api.VolumeRequest{{Kind: api.VolumeOwn,
		Name: "data", Source: j.OwnVolume("data"), Destination: "/data",
		Access: api.AccessSingleWriter}}
	return &fsm.RegisterJobs{Jobs: []*api.Job{j}}
}
