package fsm

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/fsm/deployment"
	"cube/internal/model"
)

// deploy submits a new version of the "web" job with the given image.
func (c *cluster) deploy(image string, edit ...func(*api.Update)) *model.Deployment {
	c.t.Helper()
	j := imageJob("web", image, 2)
	for _, e := range edit {
		e(&j.Tasks[0].Update)
	}
	c.ok(&RegisterJobs{Jobs: []*api.Job{j}})
	return c.m.Snapshot().Deployment("web")
}

// judge applies a leader's step to the current deployment and returns the result.
func (c *cluster) judge(to, why string) *model.Deployment {
	c.t.Helper()
	d := c.m.Snapshot().Deployment("web")
	c.ok(&AdvanceDeployments{Moves: []deployment.Step{{ID: d.ID, Seen: d.ModifyIndex, To: to,
		Reason:  reason.FromText(why),
		Healthy: 1,
		Tasks:   d.Tasks}}})
	return c.m.Snapshot().Deployments().Get(d.ID)
}

func (c *cluster) act(id api.ID, action string) Result {
	c.t.Helper()
	return c.apply(&ChangeDeployment{ID: id, DeploymentAction: api.DeploymentAction{Action: action}})
}

func autoRevert(u *api.Update) { u.AutoRevert = true }

func TestFailedDeploymentRevertsOnce(t *testing.T) {
	c := newCluster(t)
	c.deploy("v1", autoRevert)
	if d := c.judge(model.StepFail, "web[0] failed"); d.Status != api.DeploymentFailed ||
		!strings.Contains(wording.Reason(d.Reason), "no stable version") {
		t.Fatalf("the first version was reverted: %+v", d)
	}
	c.deploy("v2", autoRevert)
	equal(t, "status", c.judge(model.StepSucceed, "").Status, api.DeploymentSuccessful)
	equal(t, "stable", c.m.Snapshot().JobVersion("web", 2).Stable, true)

	c.deploy("v3", autoRevert)
	d := c.judge(model.StepFail, "web[0] failed")
	equal(t, "status", d.Status, api.DeploymentReverted)
	equal(t, "reverted to", d.RevertedTo, uint64(4))
	now := c.m.Snapshot().Job("web")
	equal(t, "image", now.Tasks[0].Image, "v2")
	equal(t, "origin", wording.Reason(now.Origin),
		"rolled back to version 2 because version 3 failed: web[0] failed")
	equal(t, "the new version is not stable yet", now.Stable, false)

	d = c.judge(model.StepFail, "web[1] failed")
	equal(t, "the revert's own failure", d.Status, api.DeploymentFailed)
	equal(t, "reason", wording.Reason(d.Reason), "web[1] failed; not rolled back: this version is itself a rollback")
	equal(t, "version", c.m.Snapshot().Job("web").Version, uint64(4))

	c.deploy("v5")
	equal(t, "without auto_revert", c.judge(model.StepFail, "slow").Status, api.DeploymentFailed)
	equal(t, "version", c.m.Snapshot().Job("web").Version, uint64(5))
}

func TestStaleDeploymentStepIsIgnored(t *testing.T) {
	c := newCluster(t)
	d := c.deploy("v1")
	c.act(d.ID, api.DeploymentPause)
	late := deployment.Step{ID: d.ID, Seen: d.ModifyIndex, To: model.StepFail}
	c.ok(&AdvanceDeployments{Moves: []deployment.Step{late, {ID: 12345}}})
	equal(t, "status", c.m.Snapshot().Deployment("web").Status, api.DeploymentPaused)
	c.ok(&StopJob{Name: "web"})
	equal(t, "of a stopped job", c.m.Snapshot().Deployment("web").Status, api.DeploymentCancelled)
	old := c.deploy("v2")
	next := c.deploy("v3")
	equal(t, "of an older version", wording.Reason(c.m.Snapshot().Deployments().Get(old.ID).Reason),
		"replaced by version 3")
	c.ok(&AdvanceDeployments{Moves: []deployment.Step{{ID: old.ID, Seen: old.ModifyIndex, To: model.StepSucceed}}})
	equal(t, "the newer one", c.m.Snapshot().Deployment("web").Status, next.Status)
}

func TestDeploymentActions(t *testing.T) {
	conflicts := func(words string, r Result) {
		t.Helper()
		if api.CodeOf(r.Err) != api.CodeConflict || !strings.Contains(r.Err.Error(), words) {
			t.Fatalf("want a conflict that says %q, got %v", words, r.Err)
		}
	}
	c := newCluster(t)
	c.nodes("n1")
	c.deploy("v1")
	ids := c.run("web", 2, "n1")
	c.judge(model.StepSucceed, "")
	d := c.deploy("v2", func(u *api.Update) { u.Canary, u.NoRevert = 1, true })
	equal(t, "canaries", d.Tasks[0].Canaries, 1)
	conflicts("only 0 of 1 canaries are healthy in task web", c.act(d.ID, api.DeploymentPromote))
	p := c.plan("web", api.EvalComplete)
	canary := c.put(p, 0, "n1")
	canary.Replaces, canary.Beside = ids[0], true
	c.ok(&CommitPlan{Plan: p})
	c.report(c.live("web")[1], api.PhaseRunning)
	equal(t, "open", c.status("web"), "")
	equal(t, "promote", c.act(d.ID, api.DeploymentPromote).Err, nil)
	equal(t, "promoted", c.m.Snapshot().Deployment("web").Tasks[0].Promoted, true)
	equal(t, "cause of the job's evaluation", c.m.Snapshot().Open("web").Cause, api.CauseDeployment)
	conflicts("has no canaries to promote", c.act(d.ID, api.DeploymentPromote))

	c.wait(time.Hour)
	equal(t, "pause", c.act(d.ID, api.DeploymentPause).Err, nil)
	conflicts("is paused, so you cannot pause it", c.act(d.ID, api.DeploymentPause))
	c.wait(time.Hour)
	equal(t, "resume", c.act(d.ID, api.DeploymentResume).Err, nil)
	if now := c.m.Snapshot().Deployment("web"); now.Since.Sub(d.Since) < 2*time.Hour || now.ProgressAt != now.Since {
		t.Fatalf("the deadlines did not restart after the pause: %+v", now)
	}
	equal(t, "fail", c.act(d.ID, api.DeploymentFail).Err, nil)
	equal(t, "reason", wording.Reason(c.m.Snapshot().Deployment("web").Reason), "marked as failed")
	conflicts("is failed, so you cannot fail it", c.act(d.ID, api.DeploymentFail))
	equal(t, "try again", c.act(d.ID, api.DeploymentResume).Err, nil)
	c.refused(api.CodeInvalid, &ChangeDeployment{ID: d.ID, DeploymentAction: api.DeploymentAction{Action: "dance"}})
	c.refused(api.CodeNotFound, &ChangeDeployment{ID: 99999})
	c.deploy("v3")
	conflicts("is cancelled, so you cannot resume it", c.act(d.ID, api.DeploymentResume))
}

func TestCanariesOnlyForReplacedTasks(t *testing.T) {
	canary := func(u *api.Update) { u.Canary = 1 }
	c := newCluster(t)
	equal(t, "a first version has none", c.deploy("v1", canary).Tasks[0].Canaries, 0)
	equal(t, "an untouched instance", c.deploy("v1", canary, autoRevert).Tasks[0].Canaries, 0)
	equal(t, "another image", c.deploy("v2", canary).Tasks[0].Canaries, 1)
	equal(t, "of a version that was never promoted", c.deploy("v2", canary, autoRevert).Tasks[0].Canaries, 1)
	c.ok(&StopJob{Name: "web"})
	equal(t, "a job that was stopped", c.deploy("v4", canary).Tasks[0].Canaries, 0)
	c.judge(model.StepSucceed, "")
	c.deploy("v5", canary, autoRevert)
	c.judge(model.StepFail, "web[0] failed")
	equal(t, "an automatic revert", c.m.Snapshot().Deployment("web").Automatic, true)
	equal(t, "its canaries", c.m.Snapshot().Deployment("web").Tasks[0].Canaries, 0)
}

func TestLastStableVersionIsKept(t *testing.T) {
	c := newCluster(t)
	c.deploy("good")
	c.judge(model.StepSucceed, "")
	for i := range 15 {
		c.deploy(fmt.Sprint("bad", i))
	}
	equals(t, "kept", c.kept("web"), []uint64{16, 15, 14, 13, 12, 11, 10, 9, 8, 7, 1})
	equal(t, "deployments", c.m.Snapshot().Deployments().Len(), model.KeptDeployments)
	c.deploy("better")
	c.judge(model.StepSucceed, "")
	c.deploy("next")
	equals(t, "kept", c.kept("web"), []uint64{18, 17, 16, 15, 14, 13, 12, 11, 10, 9})
	c.ok(&StopJob{Name: "web"})
	c.ok(&Reap{Jobs: []string{"web"}})
	equal(t, "of a purged job", c.m.Snapshot().Deployments().Len(), 0)
}

// deploymentStory returns a cluster with a deployment in each status, and a replacement that runs next to the old
// instance.
func deploymentStory(t failer) *cluster {
	c := newCluster(t)
	c.nodes("n1", "n2")
	c.deploy("v1")
	ids := c.run("web", 2, "n1")
	for _, id := range ids {
		c.report(id, api.PhaseRunning)
	}
	c.judge(model.StepSucceed, "2 of 2 healthy")
	d := c.deploy("v2", autoRevert, func(u *api.Update) {
		u.Canary = 1
		u.MaxParallel = 2
		u.Order = api.OrderStartFirst
	})
	p := c.plan("web", api.EvalBlocked)
	canary := c.put(p, 0, "n2")
	canary.Replaces, canary.Beside = ids[0], true
	c.ok(&CommitPlan{Plan: p})
	c.judge(model.StepProgress, "")
	c.act(d.ID, api.DeploymentPause)
	c.act(d.ID, api.DeploymentResume)
	c.report(c.live("web")[1], api.PhaseRunning)
	c.act(d.ID, api.DeploymentPromote)
	c.judge(model.StepFail, "web[1] was not healthy within 5m0s")
	c.judge(model.StepFail, "web[1] failed")
	c.deploy("v4")
	c.request("r1", &RevertJob{Name: "web", To: "1"})
	return c
}

func TestRevertToLatestStableVersion(t *testing.T) {
	c := newCluster(t)
	c.deploy("v1")
	c.refusedSaying(api.CodeNotFound, `job "web" has no earlier version to revert to`, &RevertJob{Name: "web"})
	c.judge(model.StepSucceed, "")
	c.refusedSaying(api.CodeNotFound, `job "web" has no earlier version to revert to`, &RevertJob{Name: "web"})
	c.deploy("v2")
	c.judge(model.StepFail, "web[0] failed")
	c.deploy("v3")
	c.judge(model.StepFail, "web[0] failed")
	c.ok(&RevertJob{Name: "web"})
	job := c.m.Snapshot().Job("web")
	equal(t, "image", job.Tasks[0].Image, "v1")
	equal(t, "origin", wording.Reason(job.Origin), "rolled back to version 1")
}

func TestScaledToZeroProvesNothing(t *testing.T) {
	c := newCluster(t)
	c.deploy("v1", autoRevert)
	c.judge(model.StepSucceed, "")
	c.deploy("v2", autoRevert)
	c.ok(&ScaleJob{Name: "web", Count: 0})
	d := c.m.Snapshot().Deployment("web")
	tasks := []api.DeploymentTask{{Task: "web"}}
	c.ok(&AdvanceDeployments{Moves: []deployment.Step{{ID: d.ID, Seen: d.ModifyIndex, To: model.StepSucceed,
		Tasks: tasks}}})
	equal(t, "status", c.m.Snapshot().Deployment("web").Status, api.DeploymentSuccessful)
	equal(t, "stable", c.m.Snapshot().Job("web").Stable, false)
	c.deploy("v3", autoRevert)
	c.judge(model.StepFail, "web[0] failed")
	equal(t, "image after the rollback", c.m.Snapshot().Job("web").Tasks[0].Image, "v1")
}
