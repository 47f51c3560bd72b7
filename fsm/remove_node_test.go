package fsm

import (
	"testing"
	"time"

	"cube/api"
)

func TestRemoveNode(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1", "n2")
	c.register(testJob("web", api.JobService, 2))
	web := c.run("web", 2, "n1", "n2")
	c.refused(api.CodeNotFound, &RemoveNode{Node: "n9"})
	c.refused(api.CodeConflict, &RemoveNode{Node: "n2"})
	c.ok(&NodesDown{Nodes: []string{"n2"}})
	c.ok(&RemoveNode{Node: "n2"})
	equal(t, "node", c.m.Snapshot().Node("n2"), nil)
	equal(t, "allocations", len(collect(c.m.Snapshot().JobAllRows("web"))), 1)
	equals(t, "live", c.live("web"), web[:1])

	c.ok(&AcceptMember{Member: api.MemberKey{ID: "n1", Role: api.RoleClient}})
	c.ok(&RemoveNode{Node: "n1", Force: true})
	equals(t, "live", c.live("web"), nil)
	c.refused(api.CodeForbidden, &RegisterNode{Node: testNode("n1")})
	c.refused(api.CodeConflict, &AcceptMember{Member: api.MemberKey{ID: "n1", Role: api.RoleClient}})
}

func TestRemoveNodeNeedsForce(t *testing.T) {
	for name, prepare := range map[string]func(*cluster, *api.Job){
		"disconnected instance": func(c *cluster, j *api.Job) {
			j.Tasks[0].Disconnect.LostAfter = time.Hour
			c.register(j)
			c.run("web", 1, "n1")
		},
		"failed instance": func(c *cluster, j *api.Job) {
			c.register(j)
			c.report(c.run("web", 1, "n1")[0], api.PhaseFailed)
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			c.nodes("n1")
			prepare(c, testJob("web", api.JobService, 1))
			c.ok(&NodesDown{Nodes: []string{"n1"}})
			c.ok(&CommitPlan{Plan: c.plan("web", api.EvalComplete)})
			c.refused(api.CodeConflict, &RemoveNode{Node: "n1"})
			c.ok(&RemoveNode{Node: "n1", Force: true})
			equals(t, "live", c.live("web"), nil)
			equals(t, "jobs to evaluate", c.runnable(), []string{"web"})
		})
	}
}

func TestForceDoesNotRemoveData(t *testing.T) {
	c := boundCluster(t)
	c.ok(&RemoveNode{Node: "n2"})
	c.applyExpectingLoss(&RemoveNode{Node: "n1", Force: true}, api.LossNodeRemoved)
}

func TestRemovalCountsTheTrash(t *testing.T) {
	c := newCluster(t)
	c.nodes("n0")
	until := time.Unix(0, c.m.Snapshot().Now()).Add(time.Hour).UTC()
	for name, id := range map[string]string{"n1": "a", "rejoined": "a", "n2": "b"} {
		n := testNode(name)
		n.Trash = []api.TrashedCopy{{ID: id, Volume: "data", Until: until}}
		c.ok(&RegisterNode{Node: n, Ready: true})
	}
	c.applyExpectingLoss(&RemoveNode{Node: "n1"})
	c.applyExpectingLoss(&RemoveNode{Node: "rejoined"}, api.LossTrash)
	c.wait(2 * time.Hour)
	c.ok(&NodesDown{Nodes: []string{"n2"}})
	c.applyExpectingLoss(&RemoveNode{Node: "n2"})
}

func TestConsentNamesACopyInTheTrash(t *testing.T) {
	c := newCluster(t)
	c.nodes("n0")
	n := testNode("n1")
	until := time.Unix(0, c.m.Snapshot().Now()).Add(time.Hour).UTC()
	n.Trash = []api.TrashedCopy{{ID: "2463510a77", Volume: "data", Until: until}}
	c.ok(&RegisterNode{Node: n, Ready: true})
	for _, body := range []Body{&RemoveNode{Node: "n1"},
		&DeleteVolume{Node: "n1", Volume: "data", Trashed: "2463510a77"}} {
		losses := api.LossesOf(c.apply(body).Err)
		if len(losses) != 1 || losses[0].Name != "trash/2463510a" {
			t.Fatalf("%T: got %+v", body, losses)
		}
		for name, covers := range map[string]bool{"trash/2463510a": true, "data": true, "trash/00000000": false} {
			if got := (api.Consent{Loss: []string{name}}).CoversLoss(&losses[0]); got != covers {
				t.Errorf("%T: the consent %s covers it: %t", body, name, got)
			}
		}
	}
}
