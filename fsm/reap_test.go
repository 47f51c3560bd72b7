package fsm

import (
	"testing"
	"time"

	"cube/api"
)

func TestRetentionByCount(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1", "n2")
	c.register(testJob("web", api.JobService, 1))
	var ids []api.ID
	for i := range 6 {
		if i > 0 && c.status("web") == "" {
			t.Fatal("the ended service was not evaluated")
		}
		p := c.plan("web", api.EvalComplete)
		c.put(p, 0, []string{"n1", "n2"}[i%2])
		c.ok(&CommitPlan{Plan: p})
		ids = append(ids, c.live("web")...)
		c.report(ids[i], api.PhaseFailed)
	}
	for range 8 {
		c.ok(&StopAllocation{ID: c.again()})
	}
	r := c.m.Snapshot().Garbage(100)
	equals(t, "allocations", r.Allocations, ids[:3])
	equal(t, "evaluations", len(r.Evaluations), len(c.m.Snapshot().JobEvaluations("web"))-keptEvaluations)
	limited := c.m.Snapshot().Garbage(2)
	equal(t, "limit", len(limited.Allocations)+len(limited.Evaluations), 2)

	newest := c.m.Snapshot().JobEvaluations("web")[0].ID
	c.ok(&Reap{Allocations: append(ids[2:], 999), Evaluations: []api.ID{newest, 999}, Nodes: []string{"n1"}})
	equal(t, "what may not be forgotten stays", len(collect(c.m.Snapshot().JobAllRows("web"))), 6)
	c.ok(r)
	if left := c.m.Snapshot().Garbage(100); left != nil {
		t.Fatalf("there is garbage left: %+v", left)
	}
	equal(t, "kept", len(c.m.Snapshot().JobEvaluations("web")), keptEvaluations)
	equal(t, "index of the node's allocations",
		c.m.Snapshot().TableIndex(WatchKey{Table: TableNodeAllocations, Key: "n1"}), c.index)
	equal(t, "the deletion's index", c.m.Snapshot().TableIndex(WatchKey{Table: TableAllocations, ID: ids[0]}), c.index)
	c.refused(api.CodeTooLarge, &Reap{Allocations: make([]api.ID, 1001)})
}

// again returns the live allocation of web[0]. If there is none, it places one.
func (c *cluster) again() api.ID {
	c.t.Helper()
	if live := c.live("web"); len(live) > 0 {
		return live[0]
	}
	p := c.plan("web", api.EvalPending)
	c.put(p, 0, "n1")
	c.ok(&CommitPlan{Plan: p})
	return c.live("web")[0]
}

func TestLostAllocationIsKeptUntilNodeIsReady(t *testing.T) {
	c := newCluster(t)
	c.register(testJob("web", api.JobService, 1))
	var ids []api.ID
	for _, node := range []string{"n1", "n2", "n3", "n4", "n5"} {
		c.nodes(node)
		p := c.plan("web", api.EvalPending)
		c.put(p, 0, node)
		c.ok(&CommitPlan{Plan: p})
		ids = append(ids, c.live("web")...)
		c.ok(&NodesDown{Nodes: []string{node}})
	}
	garbage := func() (ids []api.ID) {
		if r := c.m.Snapshot().Garbage(10); r != nil {
			ids = r.Allocations
		}
		return ids
	}
	equals(t, "while they are down", garbage(), nil)
	c.ok(&RegisterNode{Node: testNode("n2")})
	c.ok(&Reap{Allocations: ids})
	equal(t, "not put right yet", len(collect(c.m.Snapshot().Rows())), 5)
	c.ok(&NodeReady{Node: "n2", Incarnation: 1})
	equals(t, "put right", garbage(), ids[1:2])
}

func TestLastFailureOfSlotIsKept(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1")
	c.register(testJob("web", api.JobService, 1))
	id := c.run("web", 1, "n1")[0]
	c.report(id, api.PhaseFailed)
	c.ok(&NodesDown{Nodes: []string{"n1"}})
	c.wait(25 * time.Hour)
	c.ok(&Reap{Allocations: []api.ID{id}, Nodes: []string{"n1"}})
	if c.m.Snapshot().Garbage(10) != nil || c.m.Snapshot().Node("n1") == nil {
		t.Fatal("the last failure of the slot was deleted")
	}
	c.ok(&StopJob{Name: "web"})
	equals(t, "garbage after the count was reduced", c.m.Snapshot().Garbage(10).Allocations, []api.ID{id})
}

func TestDownNodeIsRemoved(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1", "n2")
	c.register(testJob("web", api.JobService, 2))
	ids := c.run("web", 2, "n1")
	c.ok(&NodesDown{Nodes: []string{"n1"}})
	forget := &Reap{Allocations: ids, Nodes: []string{"n1"}}
	c.wait(23 * time.Hour)
	c.ok(forget)
	equal(t, "after 23 h", len(collect(c.m.Snapshot().JobAllRows("web"))), 2)
	c.wait(time.Hour)
	c.ok(&Reap{})
	equals(t, "what it lost", c.m.Snapshot().Garbage(10).Allocations, ids)
	c.ok(&Reap{Allocations: ids})
	equals(t, "then the node", c.m.Snapshot().Garbage(10).Nodes, []string{"n1"})
	c.ok(&Reap{Nodes: []string{"n1"}})
	s := c.m.Snapshot()
	if s.Node("n1") != nil {
		t.Fatal("the node is still known")
	}
	equal(t, "nodes", len(s.FindNodes("")), 1)
	equal(t, "queued", s.Summary("web").Counts.Queued, 2)
	c.run("web", 2, "n2")
	for row := range c.m.Snapshot().Rows() {
		equal(t, "ordinal", row.NodeOrdinal, 0)
	}
}
