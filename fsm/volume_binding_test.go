package fsm

import (
	"bytes"
	"testing"
	"time"

	"cube/api"
	"cube/api/reason"
)

// boundCluster returns a cluster in which db[0] runs on n1. n2 has a volume with the same name.
func boundCluster(t *testing.T) *cluster {
	c := newCluster(t)
	c.volumeNodes("n1", "n2")
	c.register(withVolume("db", 1, "data", api.AccessSingleWriter))
	equal(t, "first placement", c.tryPlacement("db", 0, "n1"), "")
	return c
}

func TestBindingOutlivesJobAndNode(t *testing.T) {
	c := boundCluster(t)
	elsewhere := reason.VolumeElsewhere.New("data", c.m.Snapshot().NodeName("n1"))
	c.refused(api.CodeConflict, &ReleaseVolume{Node: "n1", Volume: "data"})
	id := c.live("db")[0]
	c.ok(&StopJob{Name: "db"})
	c.report(id, api.PhaseComplete)
	c.ok(&NodesDown{Nodes: []string{"n1"}})
	c.wait(2 * nodeRetention)
	c.ok(&Reap{Allocations: []api.ID{id}, Jobs: []string{"db"}, Nodes: []string{"n1"}})
	if s := c.m.Snapshot(); s.Job("db") != nil || s.Node("n1") != nil {
		t.Fatal("the job or the node still exists")
	}
	if err := c.m.Restore(bytes.NewReader(persisted(t, c.m.Snapshot()))); err != nil {
		t.Fatal(err)
	}
	c.register(withVolume("db", 1, "data", api.AccessSingleWriter))
	equal(t, "before the release", c.tryPlacement("db", 0, "n2"), elsewhere)
	c.applyExpectingLoss(&ReleaseVolume{Node: "n1", Volume: "data"}, api.LossReleased, api.LossSecondWriter)
	equal(t, "after the release", c.tryPlacement("db", 0, "n2"), "")
}

func TestRecreatedVolumeHasOtherData(t *testing.T) {
	c, n := boundCluster(t), testNode("n1")
	id := c.live("db")[0]
	n.Volumes = []api.NodeVolume{{Name: "data", Path: "/data", Made: &api.VolumeOrigin{At: time.Unix(1, 0).UTC()}}}
	c.ok(&RegisterNode{Node: n, Ready: true})
	row, _ := c.m.Snapshot().Row(id)
	equal(t, "desired state", row.Desired, api.DesiredStop)
	c.report(id, api.PhaseComplete)
	equal(t, "placement", c.tryPlacement("db", 0, "n1"), reason.VolumeReplaced.New("data"))
}

func TestVolumeMoveLocks(t *testing.T) {
	for stage, home := range map[api.VolumeMoveStage][2]string{
		api.MoveSwitched: {"n2", "n1"}, api.MoveReverting: {"n1", "n2"},
	} {
		c := boundCluster(t)
		c.ok(&MoveVolume{Volume: "data", From: "n1", To: "n2"})
		c.refused(api.CodeConflict, &MoveVolume{Volume: "data", From: "n2", To: "n1"})
		id := c.m.Snapshot().VolumeMoves()[0].ID
		c.refused(api.CodeConflict, &AdvanceVolumeMove{ID: id, Stage: api.MoveCopying}) // db[0] has not ended
		c.report(c.live("db")[0], api.PhaseComplete)
		c.ok(&AdvanceVolumeMove{ID: id, Stage: api.MoveCopying})
		if err := c.m.Restore(bytes.NewReader(persisted(t, c.m.Snapshot()))); err != nil {
			t.Fatal(err)
		}
		c.volumeNodes("n1", "n2")
		moving := reason.VolumeMoving.New("data")
		equal(t, "during the copy", c.tryPlacement("db", 0, home[0]), moving)
		c.ok(&AdvanceVolumeMove{ID: id, Stage: stage})
		c.refused(api.CodeConflict, &AdvanceVolumeMove{ID: id, Stage: api.MoveReverting})
		c.refused(api.CodeConflict, &AdvanceVolumeMove{ID: id, Stage: api.MoveSwitched})
		equal(t, "on the node that cleans up", c.tryPlacement("db", 0, home[1]), moving)
		equal(t, "on the node with the data", c.tryPlacement("db", 0, home[0]), "")
	}
}

// A restored move must not clean up: since the snapshot was taken, its copy may have become the only one.
func TestRestoreAbandonsVolumeMoves(t *testing.T) {
	c := boundCluster(t)
	c.ok(&MoveVolume{Volume: "data", From: "n1", To: "n2"})
	c.ok(&RaiseEpoch{})
	equal(t, "stage", c.m.Snapshot().VolumeMoves()[0].Stage, api.MoveFailed)
}

func TestReleaseIsTheCauseOfTheNextPlacement(t *testing.T) {
	c := boundCluster(t)
	c.ok(&NodesDown{Nodes: []string{"n1"}})
	c.applyExpectingLoss(&ReleaseVolume{Node: "n1", Volume: "data"}, api.LossReleased, api.LossSecondWriter)
	equal(t, "cause", c.m.Snapshot().Open("db").Cause, api.CauseRelease)
}
