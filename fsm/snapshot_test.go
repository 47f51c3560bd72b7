package fsm

import (
	"testing"

	"cube/api"
)

func TestSnapshotIsImmutable(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1")
	c.register(testJob("web", api.JobService, 8))
	ids := c.run("web", 8, "n1")
	s := c.m.Snapshot()
	before := s.Fingerprint()
	for i, id := range ids {
		c.report(id, []api.Phase{api.PhaseRunning, api.PhaseFailed}[i%2])
	}
	c.ok(&NodesDown{Nodes: []string{"n1"}})
	c.nodes("n0", "n2")
	equal(t, "fingerprint", s.Fingerprint() == before, true)
	equal(t, "nodes", len(s.FindNodes("")), 1)
	if errs := Check(s); len(errs) > 0 {
		t.Fatal(errs)
	}
	row, _ := s.Row(ids[0])
	equal(t, "ordinal then", row.NodeOrdinal, 0)
	row, _ = c.m.Snapshot().Row(ids[0])
	equal(t, "ordinal now", row.NodeOrdinal, 1)
}
