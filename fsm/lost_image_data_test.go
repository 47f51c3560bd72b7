package fsm

import (
	"testing"

	"cube/api"
	"cube/api/reason"
	"cube/internal/lib/model"
)

func TestLostInstanceSaysThatItHadImageData(t *testing.T) {
	c := newCluster(t)
	c.nodes("n1")
	c.register(testJob("web", api.JobService, 2))
	ids := c.run("web", 2, "n1")
	c.report(ids[0], api.PhaseRunning, func(s *model.AllocationStatus) { s.ImageVolumes = model.ImageVolumesWritten })
	c.ok(&NodesDown{Nodes: []string{"n1"}})
	for i, id := range ids {
		message, _ := c.m.Snapshot().AllocationReasons(id)
		equal(t, "mentions the data", reason.Has(message, reason.ImageDataLost), i == 0)
	}
}
