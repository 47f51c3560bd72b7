package fsm

import (
	"bytes"
	"testing"

	"cube/api"
	"cube/api/reason"
)

func (c *cluster) sharingNodes(ids ...string) {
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
	c.sharingNodes("n1", "n2")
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
	c.losing(&ReleaseWriteLocks{Node: "n1"}, api.LossSecondWriter)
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
	equal(t, "before the release", c.try("next", 0, "n2"), locked)
	c.losing(&ReleaseWriteLocks{Node: "n1"}, api.LossSecondWriter)
	equal(t, "after the release", c.try("next", 0, "n2"), "")
	c.refused(api.CodeConflict, &ReleaseWriteLocks{Node: "n2"})
}

func TestLostWriterOnlyGoesOnWithItsLock(t *testing.T) {
	c, id := lockedCluster(t)
	equal(t, "with the lock", c.returns(id, nil), api.PhaseRunning)
	c.ok(&NodesDown{Nodes: []string{"n1"}})
	c.consenting(&ReleaseWriteLocks{Node: "n1"})
	equal(t, "without it", c.returns(id, nil), api.PhaseLost)
}

func TestRebuiltServersWaitForEveryNodeThatShares(t *testing.T) {
	c, _ := lockedCluster(t)
	c.ok(&RaiseEpoch{})
	c.sharingNodes("n1")
	c.ok(&Resume{})
	equal(t, "without n2", c.try("next", 0, "n1"), reason.WriteLocked.New("nfs", c.m.Snapshot().NodeName("n2")))
	c.sharingNodes("n2")
	equal(t, "with n2", c.try("next", 0, "n1"), "")
}

func TestOnlyARejoinEndsTheLockOfAnotherNode(t *testing.T) {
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
		locked := c.try("next", 0, "n2") != ""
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
	c.sharingNodes("n1", "n2")
	c.register(next)
	equal(t, "beside the writer", c.try("next", 0, "n2"), reason.WriteLocked.New("nfs", n.Name))
	c.report(id, api.PhaseFailed)
	equal(t, "after it", c.try("next", 0, "n2"), "")
}
