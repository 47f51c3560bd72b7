package jobs

import (
	"testing"
	"time"

	"cube/agent/server/core/loop/looptest"
	"cube/api"
	"cube/fsm"
	"cube/internal/model"
)

func TestCIOnlyReadsItsOwnFailure(t *testing.T) {
	c := looptest.New(t)
	j := *c.Machine.Snapshot().Job("web")
	j.Priority++
	j.SubmittedBy = "token:deploy"
	c.Apply(&fsm.RegisterJobs{Jobs: []*api.Job{&j}})
	snapshot := c.Machine.Snapshot()
	snapshot.JobVersion("web", 1).Stable = true
	type attempt struct {
		model.AllocationRow
		who, namespace string
		follow         bool
	}
	for name, change := range map[string]func(*attempt){
		"":                  func(*attempt) {},
		"another token":     func(a *attempt) { a.who = "token:other" },
		"another namespace": func(a *attempt) { a.namespace = "shop" },
		"following":         func(a *attempt) { a.follow = true },
		"updated in place":  func(a *attempt) { a.CreatedAt = 1 },
		"healthy":           func(a *attempt) { a.Phase, a.Health = api.PhaseRunning, api.HealthHealthy },
		"a stable version":  func(a *attempt) { a.Version, a.who = 1, snapshot.JobVersion("web", 1).SubmittedBy },
	} {
		a := attempt{model.AllocationRow{Job: "web", Version: 2, Phase: api.PhaseFailed,
			CreatedAt: time.Now().Add(time.Minute).UnixNano()}, "token:deploy", api.DefaultNamespace, false}
		change(&a)
		ctx := api.WithPermissions(api.WithCaller(t.Context(), api.Caller{Name: a.who}),
			&api.Permissions{Grants: []api.Grant{{Role: api.RoleCI, Namespace: a.namespace}}})
		r, err := authorizeLogs(ctx, snapshot, a.AllocationRow, api.LogRequest{Tail: -1, Follow: a.follow})
		if (err == nil) != (name == "") || (err == nil && r.Tail != maxFailureLines) {
			t.Errorf("%q: got %d lines and error %v", name, r.Tail, err)
		}
	}
}
