package fsm

import (
	"testing"

	"cube/api"
	"cube/api/reason"
)

func dbOnHost(entry string, edits ...func(*api.Task)) Body {
	return dbWith(append(edits, func(t *api.Task) {
		t.Volumes = nil
		t.Config = map[string]any{"host_paths": []any{entry}}
	})...)
}

// hostPathStory returns a cluster in which db[0] has written to /srv/db on n1, which is down.
func hostPathStory(t failer) *cluster {
	c, n := newCluster(t), testNode("n1")
	n.Installation = "first disk"
	c.ok(&RegisterNode{Node: n, Ready: true})
	c.nodes("n2")
	c.ok(dbOnHost("/srv/db:/data"))
	c.run("db", 1, "n1")
	c.ok(&NodesDown{Nodes: []string{"n1"}})
	return c
}

func TestHostPathKeepsItsWriterUntilSomebodyAgrees(t *testing.T) {
	for body, want := range map[Body][]api.LossKind{
		&ReleaseHostPath{Node: "n1", Path: "/srv/db"}: {api.LossReleased, api.LossSecondWriter},
		&RemoveNode{Node: "n1"}:                       {api.LossReleased},
		dbOnHost("/srv/other:/data"):                  {api.LossRemounted},
		dbOnHost("/srv/db:/data:ro"):                  {api.LossRemounted},
	} {
		c := hostPathStory(t)
		equal(t, "before", c.tryPlacement("db", 0, "n2"), reason.HostPathElsewhere.New("/srv/db", "host-n1"))
		c.applyExpectingLoss(body, want...)
		equal(t, "after", c.tryPlacement("db", 0, "n2"), "")
	}
}

func TestEditsThatKeepAHostPath(t *testing.T) {
	c := hostPathStory(t)
	renamed := func(t *api.Task) { t.Name = "sql" }
	c.ok(dbOnHost("/srv/db/:/data:rw", renamed))
	c.applyExpectingLoss(dbOnHost("/srv/db:/elsewhere", renamed), api.LossRemounted)
	s := c.m.Snapshot()
	equal(t, "node", s.HostBindings(s.Job("db"), s.Job("db").Task("sql"), 0)[0].NodeID, "n1")
	c.ok(dbOnHost("/srv/db:/elsewhere"))
	c.applyExpectingLoss(&ScaleJob{Name: "db", Count: 2}, api.LossSplit)
	c.ok(&ScaleJob{Name: "db", Count: 3})
	for _, image := range []string{"db:2", "db:3"} { // The binding keeps the old name while its node is down.
		c.ok(dbOnHost("/srv/db:/elsewhere", renamed, func(t *api.Task) { t.Count, t.Image = 3, image }))
	}
}

func TestHostPathFollowsOnlyItsOwnMachine(t *testing.T) {
	for installation, follows := range map[string]bool{"first disk": true, "a new disk": false, "": false} {
		c, n := hostPathStory(t), testNode("n1")
		n.ID = "n3"
		n.Installation = installation
		c.ok(&RegisterNode{Node: n, Ready: true})
		equal(t, installation, c.tryPlacement("db", 0, "n3") == "", follows)
	}
}

func TestHostPathsWithoutDataBindNothing(t *testing.T) {
	for _, entry := range []string{"/var/run/docker.sock:/s", "/dev/snd:/d", "/srv:/srv:z,ro", "/srv/app.sock:/s",
		"/mnt/nfs/uploads:/u"} {
		c, n := newCluster(t), testNode("n1")
		c.nodes("n1")
		c.ok(dbOnHost(entry))
		c.run("db", 1, "n1")
		n.SpecialFiles = []string{"/srv/app.sock"}
		n.SharedDirectories = []api.SharedDirectory{{Name: "nfs", Path: "/mnt/nfs"}}
		c.ok(&RegisterNode{Node: n, Ready: true})
		equal(t, entry, len(c.m.Snapshot().AllHostBindings()), 0)
	}
}

func TestEditsThatEndangerAHostPath(t *testing.T) {
	for want, edit := range map[api.LossKind]func(*api.Task){
		api.LossSplit:       func(t *api.Task) { t.Update.Order = api.OrderStartFirst },
		api.LossImageVolume: func(t *api.Task) { t.Image, t.ImageVolumes = "db:17", []string{"/data/17"} },
		api.LossCovered:     func(t *api.Task) { t.EphemeralDisks = []api.EphemeralDisk{{Destination: "/data/tmp"}} },
	} {
		hostPathStory(t).applyExpectingLoss(dbOnHost("/srv/db:/data", edit), want)
		c := hostPathStory(t)
		c.purge("db")
		c.applyExpectingLoss(dbOnHost("/srv/db:/data", edit), want)
	}
}

func TestReplicasOnANewHostPathNeedConsent(t *testing.T) {
	c, two := newCluster(t), func(t *api.Task) { t.Count = 2 }
	c.applyExpectingLoss(dbOnHost("/srv/db:/data", two), api.LossSplit)
	c.ok(dbOnHost("/srv/other:/data:ro", two))
	c.applyExpectingLoss(dbOnHost("/srv/other:/data", two), api.LossSplit)
}
