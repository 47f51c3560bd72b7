package fsm

import (
	"testing"

	"cube/api"
)

// leaseNode registers a node that can enforce leases, and that has a copy of each given volume of the job "vault".
func (c *cluster) leaseNode(id string, volumes ...string) {
	n := testNode(id)
	n.Attributes = map[string]string{api.AttributeLease: "true"}
	for _, name := range volumes {
		n.Volumes = append(n.Volumes, api.NodeVolume{Name: name, Path: "/" + name, Made: &api.VolumeOrigin{},
			ID: copyOn(id), Label: api.VolumeLabel{Kind: api.VolumeOwn, Owner: "vault", Source: name}})
	}
	c.ok(&RegisterNode{Node: n, Ready: true})
}

func vaultJob() *api.Job {
	j := withVolume("vault", 1, "safe", api.AccessSingleWriter)
	j.Tasks[0].Volumes[0].Kind = api.VolumeOwn
	j.Failover = &api.Failover{}
	return j
}

// placeVault runs a job with failover, whose volume "safe" is on n8.
func (c *cluster) placeVault() {
	c.leaseNode("n8")
	c.register(vaultJob())
	c.run("vault", 1, "n8")
	c.leaseNode("n8", "safe")
}

func (c *cluster) stepLease(step LeaseStep, seen uint64) LeaseState {
	c.ok(&ChangeLeases{Node: "n8", Volumes: []string{"safe"}, Step: step, Seen: seen})
	return c.m.Snapshot().Lease("n8", "safe").State
}

func (c *cluster) lastIndex() uint64 { return c.m.Snapshot().Index() }

func TestLeaseIgnoresOutdatedSteps(t *testing.T) {
	c := newCluster(t)
	early := c.lastIndex()
	c.placeVault()
	equal(t, "a report from before the job", c.stepLease(LeaseRecord, early), "")
	equal(t, "a fence without a report", c.stepLease(LeaseFence, 0), "")
	equal(t, "a report", c.stepLease(LeaseRecord, c.lastIndex()), LeaseHeld)
	equal(t, "expiry without a fence", c.stepLease(LeaseExpire, c.lastIndex()), LeaseHeld)
	equal(t, "a fence", c.stepLease(LeaseFence, 0), LeaseFenced)
	firstFence := c.lastIndex()
	equal(t, "a late report", c.stepLease(LeaseRecord, c.lastIndex()), LeaseFenced)
	equal(t, "the machine's return", c.stepLease(LeaseLift, 0), LeaseHeld)
	c.stepLease(LeaseFence, 0)
	equal(t, "the expiry of the first fence", c.stepLease(LeaseExpire, firstFence), LeaseFenced)
	equal(t, "that of the second", c.stepLease(LeaseExpire, c.lastIndex()), LeaseExpired)
}

func TestLeaseEndsIfItsNodeMayHaveDroppedIt(t *testing.T) {
	for name, doubt := range map[string]Body{
		"a restored cluster": &RaiseEpoch{},
		"an older agent":     &RegisterNode{Node: testNode("n8"), Ready: true},
	} {
		c := newCluster(t)
		c.placeVault()
		c.stepLease(LeaseRecord, c.lastIndex())
		c.ok(doubt)
		equal(t, name, len(c.m.Snapshot().Leases()), 0)
	}
}

func TestOnlyAnExpiredLeaseReplacesMachineIsOff(t *testing.T) {
	c := newCluster(t)
	c.placeVault()
	c.leaseNode("n9")
	c.stepLease(LeaseRecord, c.lastIndex())
	c.ok(&NodesDown{Nodes: []string{"n8"}})
	restore := &RestoreVolume{Volume: *c.m.Snapshot().Node("n8").Volume("safe"), From: "n8", To: "n9",
		Backup: api.VolumeRestore{ID: "1", Job: "vault", Off: true}}
	judge := func() error {
		_, err := c.m.Judge(&Command{Body: restore}, Clearance{Loss: []string{"safe"}})
		return err
	}
	c.stepLease(LeaseFence, 0)
	equal(t, "the loss before the expiry", api.LossesOf(judge())[0].Kind, api.LossSecondWriter)
	c.stepLease(LeaseExpire, c.lastIndex())
	equal(t, "the error after it", judge(), nil)

	c.propose(&Command{Body: restore}, Clearance{Loss: []string{"safe"}})
	c.stepLease(LeaseLift, 0)
	equal(t, "the restore once the writers may go on", c.m.Snapshot().VolumeMoves()[0].Stage, api.MoveReverting)
}
