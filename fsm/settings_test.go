package fsm

import (
	"testing"

	"cube/api"
)

func webhooks(names ...string) *SetSettings {
	var b SetSettings
	for _, name := range names {
		b.Settings.Webhooks = append(b.Settings.Webhooks, api.Webhook{Name: name})
	}
	return &b
}

func TestRefusedSettingsChangeNothing(t *testing.T) {
	c := newCluster(t)
	c.ok(webhooks("ops"))
	stale := webhooks("other")
	stale.IfIndex = c.m.Snapshot().TableIndex(WatchKey{Table: TableSettings})
	c.ok(webhooks("ops", "chat"))
	c.refused(api.CodeConflict, stale)
	invalid := webhooks()
	invalid.Settings.Network.Range = "8.8.0.0/16"
	c.refused(api.CodeInvalid, invalid)
	equal(t, "cursors", len(c.m.Snapshot().NotifyCursors()), 2)
}

func TestRemovingAProviderWakesThoseWhoWatchGrants(t *testing.T) {
	c := newCluster(t)
	c.ok(&SetSettings{Settings: api.Settings{OIDC: []api.OIDCProvider{{Name: "work"}}}})
	changed := c.m.Watch(WatchKey{Table: TableGrants})
	c.applyExpectingLoss(&SetSettings{}, api.LossSetting)
	select {
	case <-changed:
	default:
		t.Error("open streams would keep their roles")
	}
}
