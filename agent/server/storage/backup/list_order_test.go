package backup

import (
	"testing"

	"cube/api"
	"cube/internal/protocol/seal"
)

func TestLatestAcrossStores(t *testing.T) {
	at := func(year, epoch string, index uint64) api.Backup {
		return api.Backup{Name: "cube-" + year + "0101-000000-aaaaaaaa-" + epoch, Cluster: "a", Index: index, Size: 1}
	}
	// The first backup of the first store is the latest.
	for name, stores := range map[string][2][]api.Backup{
		"a clock ran ahead":    {{at("2027", "0", 20)}, {at("2099", "0", 10)}},
		"and then a restore":   {{at("2027", "10", 5)}, {at("2099", "9", 10)}},
		"an abandoned restore": {{at("2028", "500", 5), at("2027", "3000", 9)}, {at("2028", "500", 4)}},
	} {
		var targets []Target
		key := seal.NewKey()
		for _, backups := range stores {
			store := NewDirectory(t.TempDir())
			for _, b := range backups {
				check(t, store.Put(t.Context(), b.Name+snapshotSuffix, []byte("x")))
				check(t, writeManifest(t.Context(), store, manifest{Backup: b}, key))
			}
			targets = append(targets, Target{Store: store})
		}
		for _, order := range [][]Target{targets, {targets[1], targets[0]}} {
			got, err := listBackups(t.Context(), order, key).Latest()
			if err != nil || got.Name != stores[0][0].Name {
				t.Errorf("%s: got %+v, %v, want %+v", name, got, err, stores[0][0])
			}
		}
	}
}
