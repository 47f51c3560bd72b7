package fsm

import (
	"bytes"
	"testing"

	"cube/api"
)

func TestFSMVersionNeverDecreases(t *testing.T) {
	c := newCluster(t)
	c.ok(&RaiseFSMVersion{Version: LatestVersion})
	c.refused(api.CodeInvalid, &RaiseFSMVersion{Version: LatestVersion - 1})
	r := c.m.Apply(c.index+1, &Command{Body: &RaiseFSMVersion{Version: LatestVersion + 1}})
	equal(t, "newer", api.CodeOf(r.Err), api.CodeIncompatible)
}

func TestSnapshotWithNewerFSMVersion(t *testing.T) {
	newer := *newCluster(t).m.Snapshot()
	newer.fsmVersion = LatestVersion + 1
	equal(t, "error", api.CodeOf(New().Restore(bytes.NewReader(persisted(t, &newer)))), api.CodeIncompatible)
}
