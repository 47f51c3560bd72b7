package fsm

import (
	"bytes"
	"testing"

	"cube/api"
)

func TestRulesVersionNeverDecreases(t *testing.T) {
	c := newCluster(t)
	c.ok(&RaiseRules{Version: RulesVersion})
	c.refused(api.CodeInvalid, &RaiseRules{Version: RulesVersion - 1})
	r := c.m.Apply(c.index+1, &Command{Body: &RaiseRules{Version: RulesVersion + 1}})
	equal(t, "newer", api.CodeOf(r.Err), api.CodeIncompatible)
}

func TestSnapshotWithNewerRules(t *testing.T) {
	newer := *newCluster(t).m.Snapshot()
	newer.rules = RulesVersion + 1
	equal(t, "error", api.CodeOf(New().Restore(bytes.NewReader(persisted(t, &newer)))), api.CodeIncompatible)
}
