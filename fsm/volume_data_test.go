package fsm

import "testing"

func TestVolumeSizeIsQuietAndOutlivesItsNode(t *testing.T) {
	c := boundCluster(t)
	before, nodes := c.m.Snapshot(), c.m.Watch(WatchKey{Table: TableNodes})
	c.ok(&RecordVolumeSizes{Node: "n1", Sizes: map[string]int64{"data": 7, "unknown": 1}})
	select {
	case <-nodes:
		t.Error("a new size woke those who watch the nodes")
	default:
	}
	equal(t, "size in the earlier snapshot", before.VolumeData("n1", "data").Size, 0)
	c.ok(&NodesDown{Nodes: []string{"n1"}})
	s := c.m.Snapshot()
	if got := s.DataOnNode(s.Node("n1")); len(got) != 1 || got[0].Size != 7 || !got[0].Lost || got[0].Job != "db" {
		t.Errorf("got %+v", got)
	}
}
