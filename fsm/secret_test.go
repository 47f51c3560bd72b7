package fsm

import (
	"fmt"
	"testing"

	"cube/api"
	"cube/internal/model"
)

// secretJob returns a job that uses the secret db.
func secretJob(name string, kind api.JobType) *api.Job {
	j := testJob(name, kind, 1)
	j.Tasks[0].Env = map[string]string{"DB": api.SecretPlaceholder("db")}
	j.Canonicalize()
	return j
}

func (c *cluster) setSecret(value string) []RegisteredJob {
	c.t.Helper()
	return c.ok(&SetSecret{Name: "db", Sealed: []byte(value)}).Registered
}

func (c *cluster) pinned(job string) uint64 { return c.m.Snapshot().Job(job).SecretVersions()["db"] }

func secretStory(t failer) *cluster {
	c := newCluster(t)
	c.setSecret("gone")
	c.ok(&DeleteSecret{Name: "db"})
	c.setSecret("good")
	c.register(secretJob("web", api.JobService))
	c.judge(model.StepSucceed, "")
	c.setSecret("bad")
	c.judge(model.StepFail, "broken")
	c.ok(&RevertSecret{Name: "db"})
	return c
}

func TestSecretRotation(t *testing.T) {
	c := newCluster(t)
	web := secretJob("web", api.JobService)
	c.refusedSaying(api.CodeInvalid, "cube secret set db", &RegisterJobs{Jobs: []*api.Job{web}})
	c.setSecret("good")
	c.refusedSaying(api.CodeInvalid, `secret "shop:db"`,
		&RegisterJobs{Jobs: []*api.Job{secretJob("shop:web", api.JobService)}})
	c.refusedSaying(api.CodeNotFound, "no earlier version", &RevertSecret{Name: "db"})
	parent := secretJob("parent", api.JobBatch)
	parent.Parameterized = &api.Parameterized{}
	for _, j := range []*api.Job{web, parent, secretJob("batch", api.JobBatch), secretJob("off", api.JobService)} {
		c.register(j)
	}
	c.ok(&StopJob{Name: "off"})
	c.judge(model.StepSucceed, "")
	equal(t, "the same value", c.setSecret("good")[0], RegisteredJob{Name: "db", Version: 1})

	first := c.request("once", &SetSecret{Name: "db", Sealed: []byte("bad")}).Registered[0]
	equal(t, "a retry", c.request("once", &SetSecret{Name: "db", Sealed: []byte("bad")}).Registered[0], first)
	for job, want := range map[string]uint64{"web": 2, "parent": 2, "batch": 1, "off": 1} {
		equal(t, "version used by "+job, c.pinned(job), want)
	}
	equal(t, "the same file changes the job", c.register(web).Changed, false)
	equal(t, "without auto_revert", c.judge(model.StepFail, "broken").Status, api.DeploymentReverted)
	equal(t, "after the revert", c.pinned("web"), 1)
	c.judge(model.StepSucceed, "")
	equal(t, "the same file retries the bad value", c.register(web).Changed, false)
	web.Tasks[0].Image = "newer"
	c.register(web)
	equal(t, "after an unrelated change", c.pinned("web"), 1)
	c.judge(model.StepSucceed, "")
	equal(t, "setting the value again changes the secret", c.setSecret("bad")[0].Changed, false)
	equal(t, "setting the value again retries", c.pinned("web"), 2)

	web.Tasks[0].Image = "other"
	c.register(web)
	c.setSecret("worse")
	equal(t, "together with another change", c.judge(model.StepFail, "broken").Status, api.DeploymentFailed)
}

func TestSecretRetention(t *testing.T) {
	c := newCluster(t)
	c.setSecret("first")
	c.register(secretJob("batch", api.JobBatch))
	for i := range 2 * keptVersions {
		c.setSecret(fmt.Sprint(i))
	}
	c.refusedSaying(api.CodeNotFound, "no version 2", &RevertSecret{"db", api.SecretRevert{To: 2}})
	c.ok(&RevertSecret{"db", api.SecretRevert{To: 1}})
	db, _ := c.m.Snapshot().Secret("db")
	equal(t, "versions", len(db.Versions), keptVersions+1)
	equal(t, "value", string(db.Versions[0].Sealed), "first")
}

func TestDeleteSecret(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1")
	c.setSecret("x")
	inUse := func() { t.Helper(); c.refusedSaying(api.CodeConflict, "in use by web", &DeleteSecret{Name: "db"}) }
	c.register(secretJob("web", api.JobService))
	inUse()
	id := c.run("web", 1, "n1")[0]
	c.judge(model.StepSucceed, "")
	c.deploy("without-secret")
	c.judge(model.StepFail, "broken")
	inUse() // still used by the old instance
	c.report(id, api.PhaseFailed)
	c.deploy("another-try")
	inUse() // still used by the version that the deployment could revert to
	c.judge(model.StepSucceed, "")
	c.ok(&DeleteSecret{Name: "db"})
	c.refused(api.CodeNotFound, &DeleteSecret{Name: "db"})
	c.refusedSaying(api.CodeInvalid, "does not exist", &RevertJob{Name: "web", To: "1"})
	equal(t, "version numbers are not reused", c.setSecret("y")[0].Version, 2)
}

func TestSecretDoesNotResumeRollout(t *testing.T) {
	c := newCluster(t)
	c.setSecret("wrong")
	c.register(secretJob("web", api.JobService))
	c.judge(model.StepFail, "wrong password")
	equal(t, "retries the first deployment", c.setSecret("right")[1].Changed, true)
	c.judge(model.StepSucceed, "")
	bad := secretJob("web", api.JobService)
	bad.Tasks[0].Image = "bad"
	c.register(bad)
	id := c.m.Snapshot().Deployment("web").ID
	for _, action := range []string{api.DeploymentPause, api.DeploymentFail} {
		c.act(id, action)
		equal(t, "after "+action, c.setSecret("new")[1], RegisteredJob{Name: "web", Version: 3})
	}
	c.act(id, api.DeploymentResume)
	equal(t, "after resuming", c.setSecret("new")[1].Changed, true)
}
