package fsm

import (
	"testing"

	"cube/api"
)

func TestInitCluster(t *testing.T) {
	c := newCluster(t)
	equal(t, "ID", c.m.Snapshot().ClusterID(), "c1")
	c.refused(api.CodeConflict, &InitCluster{ClusterID: "c2"})
	equal(t, "ID", c.m.Snapshot().ClusterID(), "c1")
}

func TestEpochOverflow(t *testing.T) {
	c := newCluster(t)
	c.m.state.counter = ^uint32(0) - 1
	last := c.register(testJob("a", api.JobBatch, 1)).Evaluation
	next := c.register(testJob("b", api.JobBatch, 1)).Evaluation
	equal(t, "the last", last, api.MakeID(0, ^uint32(0)))
	equal(t, "the next", next, api.MakeID(1, 1))
}
