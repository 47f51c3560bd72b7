package backup

import (
	"testing"

	"cube/internal/protocol/seal"
	"cube/internal/test/storedtest"
)

func TestStoredFields(t *testing.T) {
	storedtest.CheckFormat(t, "manifest", manifestFormat, manifest{})
}

func TestBackupOfAnotherBuildIsRefusedWithTheReason(t *testing.T) {
	const name = "cube-20270104-130000-5e7e850c-0"
	key, store := seal.NewKey(), NewDirectory(t.TempDir())
	latest := func() error {
		_, err := listBackups(t.Context(), []Target{{Store: store}}, key).Latest()
		return err
	}
	byName := func() error {
		_, err := fetch(t.Context(), []Target{{Store: store}}, name, key)
		return err
	}
	check(t, store.Put(t.Context(), name+".snap", []byte("state")))
	wantError(t, latest(), "before commit 21961ab5")
	wantError(t, byName(), "before commit 21961ab5")

	check(t, store.Put(t.Context(), name+snapshotSuffix, nil))
	newer := key.Seal(fileLabel(name+manifestSuffix), []byte(`{"Format":99}`))
	check(t, store.Put(t.Context(), name+manifestSuffix, newer))
	wantError(t, latest(), "newer version of Cube (format 99")
	wantError(t, byName(), "newer version of Cube (format 99")
}
