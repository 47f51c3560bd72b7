package fsm

import (
	"bytes"
	"testing"

	"cube/api"
)

func TestOnlyOneServerSucceedsARestartTurn(t *testing.T) {
	c := newCluster(t)
	c.ok(&GrantRestartTurn{Server: "s1", Boot: 7})
	first := c.m.Snapshot().RestartTurn()
	equal(t, "expiry", first.Expires, c.m.Snapshot().Now()+int64(api.RestartTurnTimeout))
	c.refused(api.CodeConflict, &GrantRestartTurn{Server: "s2"})
	c.ok(&GrantRestartTurn{Server: "s2", Boot: 1 << 63, After: first.Index})
	c.refused(api.CodeConflict, &GrantRestartTurn{Server: "s3", After: first.Index})

	restored := New()
	if err := restored.Restore(bytes.NewReader(persisted(t, c.m.Snapshot()))); err != nil {
		t.Fatal(err)
	}
	equal(t, "server", restored.Snapshot().RestartTurn().Server, "s2")
	equal(t, "restored turn", restored.Snapshot().RestartTurn(), c.m.Snapshot().RestartTurn())
}
