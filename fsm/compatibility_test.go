package fsm

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"slices"
	"testing"

	"cube/api"
	"cube/internal/lib/stored"
)

func TestFSMVersionNeverDecreases(t *testing.T) {
	c := newCluster(t)
	c.ok(&RaiseFSMVersion{Version: LatestVersion})
	c.refused(api.CodeInvalid, &RaiseFSMVersion{Version: LatestVersion - 1})
	r := c.m.Apply(c.index+1, &Command{Body: &RaiseFSMVersion{Version: LatestVersion + 1}})
	equal(t, "newer", api.CodeOf(r.Err), api.CodeIncompatible)
}

func TestSnapshotWithNewerFSMVersion(t *testing.T) {
	raw := persisted(t, newCluster(t).m.Snapshot())
	raw[len(snapshotMagic)]++
	err := New().Restore(bytes.NewReader(raw))
	equal(t, "code", api.CodeOf(err), api.CodeIncompatible)
	equal(t, "newer", errors.Is(err, ErrNewer), true)
}

func TestIntactSnapshotIsNeverCalledDamaged(t *testing.T) {
	for version, want := range map[uint16]error{1: stored.ErrTooOld, LatestVersion: stored.ErrOtherBuild} {
		c := newCluster(t)
		c.nodes("n1")
		raw := persisted(t, withVersion(c.m, version))
		content := raw[:len(raw)-sha256.Size]
		for name, edited := range map[string][]byte{
			"an unknown field": bytes.Replace(content, []byte(`"Drivers"`), []byte(`"Engines"`), 1),
			"an unknown table": append(bytes.Clone(content[:len(content)-1]), 200, 0, sectionEnd),
			"too few tables":   append(bytes.Clone(content[:SnapshotHeadSize]), sectionEnd),
		} {
			sum := sha256.Sum256(edited)
			err := New().Restore(bytes.NewReader(slices.Concat(edited, sum[:])))
			if !errors.Is(err, want) || errors.Is(err, ErrDamaged) || api.CodeOf(err) != api.CodeIncompatible {
				t.Errorf("version %d with %s: %v", version, name, err)
			}
			err = New().Restore(bytes.NewReader(slices.Concat(edited, raw[len(content):])))
			if !errors.Is(err, ErrDamaged) {
				t.Errorf("version %d with %s and a wrong digest: %v", version, name, err)
			}
		}
	}
}
