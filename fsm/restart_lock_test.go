package fsm

import (
	"bytes"
	"testing"

	"cube/api"
)

func TestOnlyOneServerAcquiresTheRestartLock(t *testing.T) {
	c := newCluster(t)
	c.ok(&GrantRestartLock{Server: "s1", Boot: 7})
	first := c.m.Snapshot().RestartLock()
	equal(t, "expiry", first.Expires, c.m.Snapshot().Now()+int64(api.RestartLockTimeout))
	c.refused(api.CodeConflict, &GrantRestartLock{Server: "s2"})
	c.ok(&GrantRestartLock{Server: "s2", Boot: 1 << 63, After: first.Index})
	c.refused(api.CodeConflict, &GrantRestartLock{Server: "s3", After: first.Index})

	restored := New()
	if err := restored.Restore(bytes.NewReader(persisted(t, c.m.Snapshot()))); err != nil {
		t.Fatal(err)
	}
	equal(t, "server", restored.Snapshot().RestartLock().Server, "s2")
	equal(t, "restored lock", restored.Snapshot().RestartLock(), c.m.Snapshot().RestartLock())
}
