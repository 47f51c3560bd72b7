package fsm

import (
	"testing"
	"time"

	"cube/api"
	"cube/fsm/backupstate"
	"cube/internal/model"
)

// judged returns a command that the guard has passed, but that is not in the log yet.
func (c *cluster) judged(body Body) *Command {
	c.t.Helper()
	cmd := &Command{At: c.at, Who: "test", Body: body}
	v, err := c.m.Judge(cmd, Clearance{})
	if err != nil {
		c.t.Fatalf("%T: %v", body, err)
	}
	cmd.Verdict = v
	return cmd
}

func (c *cluster) stale(cmd *Command) {
	c.t.Helper()
	if r := c.append(cmd); r.Err != ErrStaleVerdict {
		c.t.Fatalf("%T: got %v, want a stale verdict", cmd.Body, r.Err)
	}
}

func TestCommandsThatAreOnlyHarmlessAloneDoNotBothPass(t *testing.T) {
	c := newCluster(t)
	c.volumeNodes("n1", "n2")
	c.register(testJob("db", api.JobService, 1))
	mount, scale := c.judged(dbWith()), c.judged(&ScaleJob{Name: "db", Count: 2})
	equal(t, "the first", c.append(mount).Err, nil)
	c.stale(scale)
	c.applyExpectingLoss(scale.Body, api.LossSplit)
}

func TestPlacementEndsAVerdictAboutData(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1")
	c.ok(dbWith(otherSource, func(t *api.Task) { t.Volumes[0].Kind = api.VolumeOwn }))
	unmount := c.judged(dbWith(func(t *api.Task) { t.Volumes = nil }))
	c.report(c.run("db", 1, "n1")[0], api.PhaseRunning)
	c.stale(unmount)
	c.applyExpectingLoss(unmount.Body, api.LossUnmounted)
}

func TestCommandsWithoutDataDoNotWaitForEachOther(t *testing.T) {
	c := boundCluster(t)
	c.register(testJob("web", api.JobService, 1))
	commands := []*Command{c.judged(&ScaleJob{Name: "web", Count: 2}), c.judged(&StopJob{Name: "web"})}
	c.report(c.live("db")[0], api.PhaseRunning)
	for _, cmd := range commands {
		equal(t, "error", c.append(cmd).Err, nil)
	}
}

func TestApplyFollowsTheVerdictOfOtherRules(t *testing.T) {
	c := boundCluster(t)
	c.refused(api.CodeDataLoss, dbWith(otherSource))
	r := c.append(&Command{Body: dbWith(otherSource), Verdict: &Verdict{Data: true, Index: c.index}})
	equal(t, "error", r.Err, nil)
}

// volumeStory returns a cluster with a volume that was moved, restored after the loss of its node, and given up.
func volumeStory(t failer) *cluster {
	c := newCluster(t)
	c.volumeNodes("n1", "n2", "n3")
	c.ok(dbWith(withBackup))
	first := c.run("db", 1, "n1")[0]
	c.ok(&ScheduleVolumeBackups{Volume: c.dataOn("n1"), Every: time.Hour, Stores: []string{"/backups"}})
	c.ok(c.backupResults(backupstate.Results{Synced: true, Repository: "first", Size: 7}))
	advance := func(stages ...api.VolumeMoveStage) {
		moves := c.m.Snapshot().VolumeMoves()
		for _, stage := range stages {
			c.ok(&AdvanceVolumeMove{ID: moves[len(moves)-1].ID, Stage: stage})
		}
	}
	c.ok(&MoveVolume{Volume: "data", From: "n1", To: "n2"})
	c.report(first, api.PhaseComplete)
	advance(api.MoveCopying, api.MoveSwitched, api.MoveComplete)
	c.run("db", 1, "n2")
	c.ok(&NodesDown{Nodes: []string{"n2"}})
	c.applyAcceptingLoss(&RestoreVolume{Volume: api.NodeVolume{Name: "data"}, From: "n2", To: "n3",
		Backup: api.VolumeRestore{ID: "1", Lineage: "old", Job: "db", Replace: true, Off: true}})
	advance(api.MoveStopping, api.MoveCopying, api.MoveSwitched, api.MoveComplete)
	c.run("db", 1, "n3")
	c.volumeNodes("n2")
	c.ok(&NodesDown{Nodes: []string{"n3"}})
	c.applyAcceptingLoss(&ReleaseVolume{Node: "n3", Volume: "data"})
	return c
}

// refusalStory returns a cluster whose log has a refusal, a consent, a stale verdict and a revert that didn't happen.
func refusalStory(t failer) *cluster {
	c := newCluster(t)
	c.volumeNodes("n1")
	at := func(path string) Body {
		j := withVolume("web", 1, "data", api.AccessSingleWriter)
		j.Tasks[0].Update.AutoRevert = true
		j.Tasks[0].Volumes[0].Destination = path
		return &RegisterJobs{Jobs: []*api.Job{j}}
	}
	c.ok(at("/first"))
	stop := c.judged(&StopJob{Name: "web"})
	c.run("web", 1, "n1")
	c.stale(stop)
	c.judge(model.StepSucceed, "")
	c.commit(&Command{Body: at("/refused"), Audit: &api.AuditEntry{Who: "ada"}})
	c.applyExpectingLoss(at("/accepted"), api.LossRemounted)
	if d := c.judge(model.StepFail, ""); d.Status != api.DeploymentFailed || d.Version != 2 {
		c.t.Fatalf("got the deployment %+v", d)
	}
	return c
}
