package fsm

import (
	"slices"
	"testing"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/fsm/backupstate"
)

func copyOn(node string) string { return "copy-" + node }

func (c *cluster) dataOn(node string) VolumeRef {
	home, _ := c.m.Snapshot().HomeAt(node, "data")
	return home.Ref
}

// backedUpCluster is a boundCluster whose volume has a backup.
func backedUpCluster(t *testing.T) *cluster {
	c := boundCluster(t)
	c.ok(&ScheduleVolumeBackups{Volume: c.dataOn("n1"), Every: time.Hour, Stores: []string{"/backups"}})
	c.ok(c.backupResults(backupstate.Results{Synced: true, Repository: "first", Size: 7}))
	return c
}

func (c *cluster) backupResults(r backupstate.Results) *RecordVolumeBackup {
	v, _ := c.m.Snapshot().BackedUpVolume(c.dataOn("n1"))
	return &RecordVolumeBackup{Volume: v.Ref, Lineage: v.Lineage, To: "/backups", Results: r}
}

func (c *cluster) backupStore(node string) backupstate.Store {
	v, _ := c.m.Snapshot().BackedUpVolume(c.dataOn(node))
	store, _ := v.Store("/backups")
	return store
}

// startRestore restores db[0] and returns a function that builds the command for a later stage.
func (c *cluster) startRestore(from, to string, want ...api.LossKind) func(api.VolumeMoveStage) Body {
	v := api.NodeVolume{Name: "data"}
	v.Label = api.VolumeLabel{Owner: "db", Source: "data"}
	c.applyExpectingLoss(&RestoreVolume{Volume: v, From: from, To: to,
		Backup: api.VolumeRestore{ID: "1", Lineage: "old", Job: "db", Replace: len(want) > 0,
			Off: slices.Contains(want, api.LossSecondWriter)}}, want...)
	id := c.m.Snapshot().VolumeMoves()[0].ID
	return func(stage api.VolumeMoveStage) Body { return &AdvanceVolumeMove{ID: id, Stage: stage} }
}

func TestBackupsFollowAMove(t *testing.T) {
	c := backedUpCluster(t)
	c.ok(&MoveVolume{Volume: "data", From: "n1", To: "n2"})
	c.report(c.live("db")[0], api.PhaseComplete)
	for _, stage := range []api.VolumeMoveStage{api.MoveCopying, api.MoveSwitched} {
		c.ok(&AdvanceVolumeMove{ID: c.m.Snapshot().VolumeMoves()[0].ID, Stage: stage})
	}
	equal(t, "the repository", c.backupStore("n2").Repository, "first")
}

func TestBackupsOutliveEveryReport(t *testing.T) {
	for name, reported := range map[string][]api.NodeVolume{
		"no directory": nil,
		"another copy": {{Name: "data", Path: "/data", CopyRecord: api.CopyRecord{ID: "other"}}},
		"emptied":      {{Name: "data", Path: "/data", CopyRecord: api.CopyRecord{ID: copyOn("n1"), Emptied: true}}},
	} {
		c, n := backedUpCluster(t), testNode("n1")
		n.Volumes = reported
		c.ok(&RegisterNode{Node: n, Ready: true})
		equal(t, name, c.backupStore("n1").Repository, "first")
	}
}

func TestReleaseEndsTheBackups(t *testing.T) {
	c := backedUpCluster(t)
	late := &ScheduleVolumeBackups{Volume: c.dataOn("n1"), Every: time.Hour, Stores: []string{"/backups"}}
	c.ok(&NodesDown{Nodes: []string{"n1"}})
	c.applyExpectingLoss(&ReleaseVolume{Node: "n1", Volume: "data"}, api.LossReleased, api.LossSecondWriter)
	c.ok(late)
	equal(t, "rows", len(c.m.Snapshot().BackedUpVolumes()), 0)
}

func TestClusterRestoreEndsRepositories(t *testing.T) {
	c := backedUpCluster(t)
	c.ok(&RaiseEpoch{})
	equal(t, "results", c.backupStore("n1").Results, backupstate.Results{Size: 7})
}

func TestRestoreOnlyDisplacesALostNode(t *testing.T) {
	c := backedUpCluster(t)
	c.refused(api.CodeDataLoss, &RestoreVolume{Volume: api.NodeVolume{Name: "data"}, From: "n1", To: "n1"})
	c.nodes("n3")
	stage := c.startRestore("n1", "n3", api.LossReplaced, api.LossSecondWriter)
	c.volumeNodes("n1", "n3") // n1 was not off after all.
	c.refused(api.CodeConflict, stage(api.MoveStopping))
	c.ok(&NodesDown{Nodes: []string{"n1"}})
	c.ok(stage(api.MoveStopping))
	c.ok(stage(api.MoveCopying))
	c.ok(stage(api.MoveSwitched))
	equal(t, "before the files are in place", c.tryPlacement("db", 0, "n3"), reason.VolumeMoving.New("data"))
	c.ok(stage(api.MoveComplete))
	equal(t, "afterwards", c.tryPlacement("db", 0, "n3"), "")

	c.volumeNodes("n1")
	c.register(withVolume("report", 1, "data", api.AccessMultiReader))
	equal(t, "on the returned node", c.tryPlacement("report", 0, "n1"), reason.VolumeReplaced.New("data"))
}

func TestRestoreStopsInstancesAfterTheCheck(t *testing.T) {
	c := backedUpCluster(t)
	id, late := c.live("db")[0], c.backupResults(backupstate.Results{Repository: "first"})
	stage := c.startRestore("n1", "n1", api.LossReplaced)
	row, _ := c.m.Snapshot().Row(id)
	equal(t, "during the check", row.Desired, api.DesiredRun)
	c.ok(stage(api.MoveStopping))
	c.refused(api.CodeConflict, stage(api.MoveCopying))
	c.report(id, api.PhaseComplete)
	c.ok(stage(api.MoveCopying))
	c.ok(stage(api.MoveSwitched))
	c.ok(&ScheduleVolumeBackups{Volume: c.dataOn("n1"), Every: time.Hour, Stores: []string{"/backups"}})
	c.refused(api.CodeConflict, late)
	equal(t, "the repository", c.backupStore("n1").Repository, "")
}

func TestRestoreBindsAJobThatIsNotThereYet(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1")
	stage := c.startRestore("", "n1")
	c.volumeNodes("n1", "n2")
	for _, s := range []api.VolumeMoveStage{api.MoveStopping, api.MoveCopying, api.MoveSwitched, api.MoveComplete} {
		c.ok(stage(s))
	}
	c.register(withVolume("db", 1, "data", api.AccessSingleWriter))
	equal(t, "elsewhere", c.tryPlacement("db", 0, "n2"),
		reason.VolumeElsewhere.New("data", c.m.Snapshot().NodeName("n1")))
	equal(t, "with the data", c.tryPlacement("db", 0, "n1"), "")
}

func TestEndingAWorkingLogNeedsConsent(t *testing.T) {
	c := backedUpCluster(t)
	continuous := func(t *api.Task) { t.Volumes[0].Backup.Continuous = "postgres" }
	c.ok(dbWith(withBackup, continuous))
	c.applyExpectingLoss(dbWith(withBackup)) // It may not have been PostgreSQL.
	ordinary := c.m.Snapshot().Job("db")
	c.ok(dbWith(withBackup, continuous))
	reverted := withBackupsOf(ordinary, c.m.Snapshot().Job("db"))
	equal(t, "after an automatic revert", reverted[0].Volumes[0].Backup.Continuous, "postgres")
	c.ok(&RecordVolumeLog{Volume: c.dataOn("n1"), Lineage: copyOn("n1"), To: "/backups",
		Log: backupstate.Log{On: true, Slot: true}})
	c.applyExpectingLoss(dbWith(withBackup), api.LossContinuous)
}
