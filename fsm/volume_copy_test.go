package fsm

import (
	"testing"

	"cube/api"
	"cube/api/reason"
)

// holder returns the registration of a machine of its own that has a copy of the volume "data".
func holder(id, name string, r api.CopyRecord) *RegisterNode {
	n := testNode(id)
	n.Name, n.Address = name, "10.0.1."+id[1:]
	n.Volumes = []api.NodeVolume{{Name: "data", Path: "/data", Made: &api.VolumeOrigin{}, CopyRecord: r}}
	return &RegisterNode{Node: n, Ready: true}
}

func (c *cluster) home() string { return c.m.Snapshot().AllVolumeBindings()[0].NodeID }

func TestBindingFollowsARejoinedMachine(t *testing.T) {
	c := backedUpCluster(t)
	c.ok(&NodesDown{Nodes: []string{"n1"}})
	rejoin := holder("n3", "host-n1", api.CopyRecord{ID: copyOn("n1")})
	rejoin.Node.Address = testNode("n1").Address
	c.ok(rejoin)
	equal(t, "placement", c.tryPlacement("db", 0, "n3"), "")
	equal(t, "its backup", c.m.Snapshot().VolumeBackups("n3", "data")[0].Size, 7)
	c.ok(&RemoveNode{Node: "n1"})
}

func TestBindingNeverFollowsAClone(t *testing.T) {
	c, clone := boundCluster(t), holder("n3", "host-n1", api.CopyRecord{ID: copyOn("n1")})
	c.ok(&NodesDown{Nodes: []string{"n1"}})
	c.ok(clone)
	equal(t, "home", c.home(), "n1")
}

// The state is from before a restore on n3, as if the servers had been rebuilt from an old snapshot.
func TestBindingFollowsASuccessor(t *testing.T) {
	c := boundCluster(t)
	id := c.live("db")[0]
	successor := holder("n3", "host-n3", api.CopyRecord{ID: "newer", Replaces: []string{"between", copyOn("n1")}})
	c.ok(successor)
	equal(t, "if the state has missed nothing", c.home(), "n1")
	c.ok(&RaiseEpoch{})
	c.ok(successor)
	row, _ := c.m.Snapshot().Row(id)
	equal(t, "the instance on the old copy", row.Desired, api.DesiredStop)
	equal(t, "home", c.home(), "n3")
	equal(t, "the old home", c.m.Snapshot().Node("n1").Volume("data").State, api.CopyReplaced)
}

func TestMarkedCopyDoesNotStart(t *testing.T) {
	for code, r := range map[reason.Args1[string]]api.CopyRecord{
		reason.VolumeReplaced: {ID: copyOn("n1"), MarkedReplaced: true},
		reason.VolumeEmptied:  {ID: copyOn("n1"), Emptied: true},
	} {
		c := boundCluster(t)
		c.ok(holder("n1", "host-n1", r))
		c.report(c.live("db")[0], api.PhaseComplete)
		equal(t, "placement", c.tryPlacement("db", 0, "n1"), code.New("data"))
		c.applyExpectingLoss(&ReleaseVolume{Node: "n1", Volume: "data"}, api.LossReleased)
	}
}

func TestLateSuccessorHidesNoWrites(t *testing.T) {
	for home, reporting := range map[string][]string{"n1": {"n1"}, "n3": nil} {
		c := boundCluster(t)
		c.nodes("n3")
		c.ok(&RaiseEpoch{})
		c.volumeNodes(reporting...)
		c.ok(&Resume{})
		c.ok(holder("n3", "host-n3", api.CopyRecord{ID: "newer", Replaces: []string{copyOn("n1")}}))
		equal(t, "home", c.home(), home)
	}
}

// The state is from before a restore in place, and from before the machine got a new identity.
func TestBindingFollowsARejoinedMachineWithANewerCopy(t *testing.T) {
	c := boundCluster(t)
	c.ok(&NodesDown{Nodes: []string{"n1"}})
	rejoin := holder("n3", "host-n1", api.CopyRecord{ID: "newer", Replaces: []string{copyOn("n1")}})
	rejoin.Node.Address = testNode("n1").Address
	c.ok(rejoin)
	equal(t, "placement", c.tryPlacement("db", 0, "n3"), "")
}
