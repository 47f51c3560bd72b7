package artifactcache

import (
	"archive/zip"
	"bytes"
	"strings"
	"testing"
)

func TestExtractionsTakeTurns(t *testing.T) {
	n := newNode(t)
	n.limits = newExtractionLimits(1 << 30)
	must(t, n.limits.turns.Acquire(t.Context(), 1))
	must(t, n.start("plain", n.serve([]byte("code")))) // A download needs no turn.
	r := n.serve(zipOf("a", 0o644, "code"))
	r.Extract = true
	waited := false
	r.Progress = func(message string) {
		if message == "waiting to extract artifact app" {
			waited = true
			n.limits.turns.Release(1)
		}
	}
	must(t, n.start("zip", r))
	n.expectFile("zip/app/a", "code")
	if !waited || !n.limits.turns.TryAcquire(1) {
		t.Error("the extraction did not wait for its turn, or kept it")
	}
}

func zipWithEntries(t *testing.T, count int, name string) []byte {
	var b bytes.Buffer
	w := zip.NewWriter(&b)
	for range count {
		_, err := w.CreateRaw(&zip.FileHeader{Name: name})
		must(t, err)
	}
	must(t, w.Close())
	return b.Bytes()
}

func TestArchivesThatNeedTooMuchMemory(t *testing.T) {
	for _, c := range []struct {
		archive []byte
		want    string
	}{
		{[]byte("\x28\xb5\x2f\xfd\x00\x88\x09\x00\x00x"), "limit of 32 MiB"}, // one byte in a window of 128 MiB
		{zipWithEntries(t, maxEntries+1000, "a"), "too many entries"},
		{zipWithEntries(t, 300, strings.Repeat("a", 60_000)), "too many entries"},
	} {
		n := newNode(t)
		n.limits = newExtractionLimits(1 << 30)
		r := n.serve(c.archive)
		r.Extract = true
		n.expectFailure(r, true, c.want)
	}
}
