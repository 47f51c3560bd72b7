package fsm

import (
	"reflect"
	"slices"

	"cube/api"
)

// SetSettings replaces the cluster's settings. Their credentials are encrypted.
type SetSettings struct {
	Settings api.Settings
	// IfIndex, if set, is the TableIndex of the settings that the plan and the unchanged credentials come from.
	IfIndex uint64 `json:",omitempty"`
}

func (b *SetSettings) apply(s *state, _ string) Result {
	if b.IfIndex != 0 && b.IfIndex != max(1, s.changed[TableSettings]) {
		return refused(s.index, api.Errorf(api.CodeConflict, "the settings have changed in the meantime: compare your file with 'cube settings show', and try again"))
	}
	old, next := s.Settings(), new(b.Settings)
	network, err := next.Network.Parse()
	if err != nil {
		return refused(s.index, err)
	}
	if err := s.checkNetwork(network); err != nil {
		return refused(s.index, err)
	}
	if err := s.checkUnrouted(next.UI.Host); err != nil {
		return refused(s.index, err)
	}
	s.settings = next
	s.touch(WatchKey{Table: TableSettings})
	s.setNetwork(network)
	s.setNotifyReceivers(next.Webhooks)
	if old.UI.Host != "" && old.UI.Host != next.UI.Host {
		// If a job claimed the old host name, open tabs would send their tokens to that job.
		s.signOutBrowsers()
	}
	if old.UI != next.UI || !reflect.DeepEqual(old.ACME, next.ACME) { // Both decide what the edges serve.
		s.touch(WatchKey{Table: TableRoutes})
	}
	if !reflect.DeepEqual(old.ACME, next.ACME) {
		s.retryCertificates()
	}
	for _, store := range next.Backups {
		if !slices.ContainsFunc(old.Backups, store.SameAccess) {
			s.retryVolumeBackups(store.To)
		}
	}
	if !reflect.DeepEqual(old.OIDC, next.OIDC) { // The roles of a removed provider end, also in open streams.
		s.touch(WatchKey{Table: TableGrants})
		unaffected := func(g api.Grant) bool { return old.Suspends(g) || !next.Suspends(g) }
		s.replaceTaskTokens(slices.DeleteFunc(s.grants.Items(), unaffected)...)
	}
	if !reflect.DeepEqual(old.Scheduling, next.Scheduling) { // A blocked job may now preempt others.
		s.resourcesFreed()
	}
	return s.done()
}

// Settings returns the cluster's settings, with encrypted credentials. The result is never nil.
func (t *tables) Settings() *api.Settings {
	if t.settings == nil {
		return &api.Settings{}
	}
	return t.settings
}

// replaceStores gives a restored state the keys that work now.
func (s *state) replaceStores(stores []api.BackupStore) {
	s.settings = new(*s.Settings())
	s.settings.Backups = stores
	s.touch(WatchKey{Table: TableSettings})
}

func (t *tables) persistSettings(k *snapshotWriter) {
	if t.settings != nil {
		k.json(t.settings)
		k.row()
	}
}

func (l *loader) restoreSettings(r *reader) {
	l.settings = &api.Settings{}
	r.json(l.settings)
	network, err := l.settings.Network.Parse()
	if err != nil {
		r.Fail("the snapshot has an invalid network range")
	}
	l.network = network
}
