package fsm

import (
	"bytes"
	"reflect"
	"testing"

	"cube/api"
)

func TestNodeLifecycle(t *testing.T) {
	c := newCluster(t)
	status := func() api.NodeStatus { return c.m.Snapshot().Node("n1").Status }
	n := testNode("n1")
	c.refused(api.CodeInvalid, &RegisterNode{Node: &api.Node{}})
	c.refused(api.CodeInvalid, &RegisterNode{})
	c.refused(api.CodeInvalid, &RegisterNode{Node: &api.Node{ID: "x", Resources: api.Resources{CPU: -1}}})
	c.refused(api.CodeNotFound, &NodeReady{Node: "n1", Incarnation: 1})
	c.refused(api.CodeNotFound, &SetEligibility{Node: "n1"})
	n.Ineligible, n.Status = true, api.NodeDown // the server owns these fields, so it must ignore the node's values
	c.ok(&RegisterNode{Node: n})
	equal(t, "new", status(), api.NodeInitializing)
	equal(t, "eligible", c.m.Snapshot().Node("n1").Ineligible, false)
	c.refused(api.CodeConflict, &NodeReady{Node: "n1", Incarnation: 2})
	c.ok(&NodeReady{Node: "n1", Incarnation: 1})
	equal(t, "put right", status(), api.NodeReady)
	c.ok(&SetEligibility{Node: "n1", Ineligible: true})

	n = testNode("n1")
	n.Attributes["new"] = "fact"
	c.ok(&RegisterNode{Node: n})
	equal(t, "news from the same life", status(), api.NodeReady)
	n = testNode("n1")
	n.Incarnation = 2
	c.ok(&RegisterNode{Node: n})
	equal(t, "another life", status(), api.NodeInitializing)
	c.ok(&NodesDown{Nodes: []string{"n1"}})
	c.refused(api.CodeConflict, &NodeReady{Node: "n1", Incarnation: 2})
	c.ok(&RegisterNode{Node: n, Ready: true})
	equal(t, "back with nothing to put right", status(), api.NodeReady)
	judged := c.m.Snapshot().Node("n1").ModifyIndex
	c.ok(&NodesDown{Nodes: []string{"n1"}})
	c.ok(&RegisterNode{Node: n, Ready: true, SeenIndex: judged})
	equal(t, "went down after its inventory was judged", status(), api.NodeInitializing)
	c.ok(&RegisterNode{Node: n, Ready: true, SeenIndex: c.m.Snapshot().Node("n1").ModifyIndex})
	equal(t, "status after another registration", status(), api.NodeReady)
	equal(t, "what a person said stays", c.m.Snapshot().Node("n1").Ineligible, true)
	equal(t, "created", c.m.Snapshot().Node("n1").CreateIndex < c.m.Snapshot().Node("n1").ModifyIndex, true)
}

func TestShrunkNodeKeepsAllocations(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1")
	c.register(testJob("web", api.JobService, 3))
	ids := c.run("web", 2, "n1")
	n := testNode("n1")
	n.Resources = api.Resources{CPU: 150, Memory: 8192, Disk: 1}
	c.ok(&RegisterNode{Node: n})
	p := c.plan("web", api.EvalBlocked)
	c.put(p, 2, "n1")
	equal(t, "accepted", c.ok(&CommitPlan{Plan: p}).Accepted, 0)
	restored := New()
	if err := restored.Restore(bytes.NewReader(persisted(t, c.m.Snapshot()))); err != nil {
		t.Fatal(err)
	}
	if errs := Check(restored.Snapshot()); len(errs) > 0 {
		t.Fatal(errs)
	}
	c.report(ids[0], api.PhaseFailed)
	equal(t, "over", c.m.Snapshot().nodes.rowsOver("n1"), api.Resources{})
}

func (t *nodeTables) rowsOver(id string) api.Resources {
	n, _ := t.get(id)
	return n.excess
}

// TestSnapshotsShareUnchangedNodes checks that unchanged nodes keep their pointer. The scheduler compares pointers to
// find the nodes that have changed since its last plan.
func TestSnapshotsShareUnchangedNodes(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1", "n2")
	c.register(testJob("web", api.JobService, 4))
	both := func() (pointers map[string]*api.Node, copies map[string]api.Node) {
		pointers, copies = map[string]*api.Node{}, map[string]api.Node{}
		for n := range c.m.Snapshot().Nodes() {
			pointers[n.ID], copies[n.ID] = n, *n
		}
		return pointers, copies
	}
	again := testNode("n1")
	again.Incarnation = 2
	for _, step := range []struct {
		what    string
		changes bool
		do      func()
	}{
		{"instances are placed", false, func() { c.run("web", 4, "n1", "n2") }},
		{"an instance runs", false, func() { c.report(c.live("web")[0], api.PhaseRunning) }},
		{"made ineligible", true, func() { c.ok(&SetEligibility{Node: "n1", Ineligible: true}) }},
		{"made ineligible again", false, func() { c.ok(&SetEligibility{Node: "n1", Ineligible: true}) }},
		{"down", true, func() { c.ok(&NodesDown{Nodes: []string{"n1"}, Reason: "gone"}) }},
		{"registers", true, func() { c.ok(&RegisterNode{Node: again}) }},
		{"ready", true, func() { c.ok(&NodeReady{Node: "n1", Incarnation: 2}) }},
		{"ready again", false, func() { c.ok(&NodeReady{Node: "n1", Incarnation: 2}) }},
	} {
		before, copies := both()
		step.do()
		after, _ := both()
		if changed := before["n1"] != after["n1"]; changed != step.changes || before["n2"] != after["n2"] {
			t.Errorf("%s: n1 changed: %v, want %v; n2 changed: %v", step.what, changed, step.changes,
				before["n2"] != after["n2"])
		}
		for id, n := range before {
			if !reflect.DeepEqual(*n, copies[id]) {
				t.Errorf("%s: %s was changed in place", step.what, id)
			}
		}
	}
}

func TestNameOfRemovedNode(t *testing.T) {
	equal(t, "name", newCluster(t).m.Snapshot().NodeName("0123456789abcdef0123456789abcdef"), "01234567")
}
