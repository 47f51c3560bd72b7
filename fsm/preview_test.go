package fsm

import (
	"fmt"
	"testing"

	"cube/api"
)

func TestDeletedPreviewsLeaveNoRows(t *testing.T) {
	c := newCluster(t)
	c.ok(&SetQuota{Namespace: "review", Change: api.Quota{Previews: new(int64(1)), PreviewDomain: "pr.test"}})
	size := func() int { return len(persisted(t, c.m.Snapshot())) }
	before := size()
	for i := range 200 {
		namespace := api.PreviewNamespace("review", fmt.Sprint(i))
		c.ok(submitRouted(namespace+":site", "site.pr.test"))
		c.ok(&DeletePreview{Namespace: namespace, IfExpired: true})
		if c.m.Snapshot().Job(namespace + ":site").Stopped {
			t.Fatal("a preview was stopped before it expired")
		}
		for range 3 { // stop, purge and forget
			c.ok(&DeletePreview{Namespace: namespace})
		}
	}
	if grown := size() - before; grown >= 200 { // The counters have got longer.
		t.Errorf("200 previews have left %d bytes", grown)
	}
}
