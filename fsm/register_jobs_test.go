package fsm

import (
	"fmt"
	"testing"

	"cube/api"
)

func TestUnchangedJobGetsNoNewVersion(t *testing.T) {
	c := newCluster(t)
	first := c.register(testJob("web", api.JobService, 2))
	equal(t, "first", first, RegisteredJob{Name: "web", Version: 1, Changed: true, Evaluation: first.Evaluation})
	again := c.register(testJob("web", api.JobService, 2))
	equal(t, "again", again, RegisteredJob{Name: "web", Version: 1, Evaluation: first.Evaluation})

	more := c.register(testJob("web", api.JobService, 3))
	equal(t, "more", more.Version, 2)
	equal(t, "the older evaluation", c.m.Snapshot().Evaluation(first.Evaluation).Status, api.EvalSuperseded)
	equal(t, "the open one", c.m.Snapshot().Open("web").ID, more.Evaluation)

	s := c.m.Snapshot()
	equal(t, "created", s.Job("web").CreateIndex, s.JobVersion("web", 1).ModifyIndex)
	equal(t, "kept versions", len(s.Versions("web")), 2)
	equal(t, "submitted", s.Job("web").SubmittedAt.UnixNano(), c.at)
}

func TestRegisterJobsIsAtomic(t *testing.T) {
	c := newCluster(t)
	for _, bad := range []*api.Job{nil, {}, testJob("web", api.JobService, -1), testJob("a", api.JobService, 1),
		{Name: "x", Tasks: []*api.Task{nil}}, testJob("x", api.JobService, api.MaxTaskInstances+1)} {
		c.refused(api.CodeInvalid, &RegisterJobs{Jobs: []*api.Job{testJob("a", api.JobService, 1), bad}})
	}
	equal(t, "jobs", len(collect(c.m.Snapshot().Jobs())), 0)
}

func TestCheckIndex(t *testing.T) {
	c := newCluster(t)
	at := func(n uint64) *uint64 { return &n }
	both := []*api.Job{imageJob("a", "v1", 1), imageJob("b", "v1", 1)}
	c.refusedSaying(api.CodeConflict, `job "a" does not exist`, &RegisterJobs{Jobs: both, CheckIndex: at(7)})
	c.ok(&RegisterJobs{Jobs: both, CheckIndex: at(0)})
	planned := c.m.Snapshot().Job("b").ModifyIndex
	c.refusedSaying(api.CodeConflict, "overtaken by version 1", &RegisterJobs{Jobs: both, CheckIndex: at(0)})

	c.ok(&ScaleJob{Name: "a", Count: 2, CheckIndex: at(planned)})
	now := c.m.Snapshot().Job("a").ModifyIndex
	words := fmt.Sprintf(`job "a" has changed since the plan (modify index is %d, expected %d)`, now, planned)
	c.refusedSaying(api.CodeConflict, words, &RegisterJobs{Jobs: both, CheckIndex: at(planned)})
	c.refusedSaying(api.CodeConflict, words, &ScaleJob{Name: "a", Count: 3, CheckIndex: at(planned)})
	c.refusedSaying(api.CodeConflict, words, &RevertJob{Name: "a", To: "1", CheckIndex: at(planned)})
	c.ok(&RegisterJobs{Jobs: both, CheckIndex: at(now)})
	equal(t, "next", c.m.Snapshot().NextVersion("a"), 3)
	equal(t, "next of one that never was", c.m.Snapshot().NextVersion("c"), 1)
}
