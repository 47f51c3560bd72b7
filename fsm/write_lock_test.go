package fsm

import (
	"bytes"
	"testing"

	"cube/api"
	"cube/api/reason"
)

func (c *cluster) registerNodesWithNFS(ids ...string) {
	for _, id := range ids {
		n := testNode(id)
		n.SharedDirectories = []api.SharedDirectory{{Name: "nfs", Path: "/mnt/nfs"}}
		n.Installation = "disk of " + id
		c.ok(&RegisterNode{Node: n, Ready: true})
	}
}

// lockedCluster returns a cluster in which the job "db" holds a write lock, and its node n1 is down. The job "next"
// needs the same lock.
func lockedCluster(t failer) (*cluster, api.ID) {
	c := newCluster(t)
	c.registerNodesWithNFS("n1", "n2")
	for _, name := range []string{"db", "next"} {
		j := testJob(name, api.JobService, 1)
		j.Tasks[0].SharedMounts = []api.VolumeRequest{{Name: "nfs", Source: "nfs", Access: api.AccessSingleWriter}}
		c.register(j)
	}
	id := c.run("db", 1, "n1")[0]
	c.report(id, api.PhaseRunning)
	c.ok(&NodesDown{Nodes: []string{"n1"}})
	return c, id
}

func writeLockStory(t failer) *cluster {
	c, _ := lockedCluster(t)
	c.applyExpectingLoss(&ReleaseWriteLocks{Node: "n1"}, api.LossSecondWriter)
	c.run("next", 1, "n2")
	return c
}

func TestWriteLockOutlivesItsNode(t *testing.T) {
	c, _ := lockedCluster(t)
	locked := reason.WriteLocked.New("nfs", c.m.Snapshot().NodeName("n1"))
	c.ok(&RemoveNode{Node: "n1"})
	if err := c.m.Restore(bytes.NewReader(persisted(t, c.m.Snapshot()))); err != nil {
		t.Fatal(err)
	}
	equal(t, "before the release", c.tryPlacement("next", 0, "n2"), locked)
	c.applyExpectingLoss(&ReleaseWriteLocks{Node: "n1"}, api.LossSecondWriter)
	equal(t, "after the release", c.tryPlacement("next", 0, "n2"), "")
	c.refused(api.CodeConflict, &ReleaseWriteLocks{Node: "n2"})
}

func TestLostWriterResumesOnlyIfItStillHoldsTheLock(t *testing.T) {
	c, id := lockedCluster(t)
	equal(t, "with the lock", c.reconnectWith(id, nil), api.PhaseRunning)
	c.ok(&NodesDown{Nodes: []string{"n1"}})
	c.applyAcceptingLoss(&ReleaseWriteLocks{Node: "n1"})
	equal(t, "without it", c.reconnectWith(id, nil), api.PhaseLost)
}

func TestLockIsHeldAfterRestoreUntilAllSharingNodesRegister(t *testing.T) {
	c, _ := lockedCluster(t)
	c.ok(&RaiseEpoch{})
	c.registerNodesWithNFS("n1")
	c.ok(&Resume{})
	locked := reason.WriteLocked.New("nfs", c.m.Snapshot().NodeName("n2"))
	equal(t, "without n2", c.tryPlacement("next", 0, "n1"), locked)
	c.registerNodesWithNFS("n2")
	equal(t, "with n2", c.tryPlacement("next", 0, "n1"), "")
}

func TestLockIsReleasedOnlyIfNodeRejoinsWithSameDisk(t *testing.T) {
	tests := []struct {
		installation string
		wantLocked   bool
	}{
		{installation: "disk of n1", wantLocked: false},
		{installation: "a new disk", wantLocked: true},
		{installation: "", wantLocked: true},
	}
	for _, test := range tests {
		c, _ := lockedCluster(t)
		n := testNode("n1")
		n.ID = "n3"
		n.SharedDirectories = []api.SharedDirectory{{Name: "nfs", Path: "/mnt/nfs"}}
		n.Installation = test.installation
		c.ok(&RegisterNode{Node: n, Ready: true})
		locked := c.tryPlacement("next", 0, "n2") != ""
		equal(t, "locked after a node with "+test.installation, locked, test.wantLocked)
	}
}

func TestWriterGetsALockWhenItsDirectoryBecomesShared(t *testing.T) {
	c := newCluster(t)
	n := testNode("n1")
	n.Volumes = []api.NodeVolume{{Name: "nfs", Path: "/mnt/nfs"}}
	c.ok(&RegisterNode{Node: n, Ready: true})
	mounts := []api.VolumeRequest{{Name: "nfs", Source: "nfs", Access: api.AccessSingleWriter}}
	db, next := testJob("db", api.JobService, 1), testJob("next", api.JobService, 1)
	db.Tasks[0].Volumes = mounts
	next.Tasks[0].SharedMounts = mounts
	c.register(db)
	id := c.run("db", 1, "n1")[0]
	c.registerNodesWithNFS("n1", "n2")
	c.register(next)
	equal(t, "beside the writer", c.tryPlacement("next", 0, "n2"), reason.WriteLocked.New("nfs", n.Name))
	c.report(id, api.PhaseFailed)
	equal(t, "after it", c.tryPlacement("next", 0, "n2"), "")
}
