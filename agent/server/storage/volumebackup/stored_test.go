package volumebackup

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"

	"cube/agent/server/storage/backup"
	"cube/api"
	"cube/internal/lib/stored"
	"cube/internal/test/storedtest"
)

func TestStoredFields(t *testing.T) {
	storedtest.CheckFormat(t, "manifest", manifestFormat, manifest{})
}

// Skipping such a backup would restore older data as the latest, and let retention delete its files.
func TestBackupOfAnotherBuildIsRefusedWithTheReason(t *testing.T) {
	s, owner := testRun(t).store, &api.Permissions{Owner: true}
	m := record(t, s, "db", "first", "a", 1)
	succeeds(t, errors.Join(s.Delete(t.Context(), m.file()), s.Put(t.Context(), m.repository.record("a.json"), nil)))
	_, err := latest(t, s, owner)
	fails(t, err, "before commit 21961ab5")

	record(t, s, "db", "first", "b", 2)
	id, _ := latest(t, s, owner)
	equal(t, "the latest beside a backup that is too old", id, "b")

	newer := m.repository.record("c" + manifestSuffix)
	succeeds(t, s.Put(t.Context(), newer, s.key.Seal(manifestLabel(newer), []byte(`{"Format":99}`))))
	_, err = latest(t, s, owner)
	fails(t, err, "newer version of Cube (format 99")
}

func TestManifestKeepsItsFormat(t *testing.T) {
	s := testRun(t).store
	m := record(t, s, "db", "first", "a", 1)
	defer func(today stored.Format) { manifestFormat = today }(manifestFormat)
	manifestFormat = append(slices.Clone(manifestFormat), stored.Step{stored.Renamed[manifest]("Series", "Lineage")})
	old := fmt.Appendf(nil, `{"Format":%d,"Series":"first"}`, manifestFormat.Latest()-1)
	succeeds(t, s.Put(t.Context(), m.file(), s.key.Seal(manifestLabel(m.file()), old)))

	read, err := m.repository.readManifest(t.Context(), backup.File{Name: m.file()})
	succeeds(t, err)
	equal(t, "the renamed field", read.Lineage, "first")
	read.ID = m.ID
	sealed, encodeErr := read.encode()
	again, openErr := s.key.Open(manifestLabel(m.file()), sealed)
	succeeds(t, errors.Join(encodeErr, openErr))
	equal(t, "it is written with the old name", bytes.Contains(again, []byte(`"Series":"first"`)), true)
}
