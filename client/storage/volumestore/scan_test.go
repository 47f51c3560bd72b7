package volumestore

import (
	"os"
	"testing"
	"time"
)

// scanned returns a directory whose files are settled, and the baseline of a snapshot of it.
func scanned(t *testing.T) (string, baseline) {
	dir := t.TempDir()
	noError(t, os.MkdirAll(dir+"/a/b", 0o755), os.WriteFile(dir+"/a/b/file", []byte("1"), 0o600),
		os.WriteFile(dir+"/other", []byte("2"), 0o600))
	found, err := (&scan{flushed: nextTick()}).run(t.Context(), dir)
	noError(t, err)
	return dir, baseline{files: found.settled}
}

func wantChanged(t *testing.T, dir string, b baseline, want int64) {
	t.Helper()
	found, err := (&scan{against: b}).run(t.Context(), dir)
	if err != nil || found.changed != want || (found.Root == nil) != (want == 0) {
		t.Errorf("%d files have changed, want %d: %v", found.changed, want, err)
	}
}

func TestScanFindsWhatASnapshotLacks(t *testing.T) {
	dir, b := scanned(t)
	wantChanged(t, dir, b, 0)
	noError(t, os.Rename(dir+"/a", dir+"/z"))
	wantChanged(t, dir, b, 4) // all but "other"
	noError(t, os.Rename(dir+"/z", dir+"/a"))
	wantChanged(t, dir, b, 2)
	b.vanished = map[pathID]bool{pathIDOf("a/b"): true} // restic has looked for it while it was away.
	wantChanged(t, dir, b, 4)
}

// A write through a memory mapping leaves no trace, unless a flush has come between it and the previous one.
func TestFileIsOnlySettledAfterAFlush(t *testing.T) {
	dir, b := scanned(t)
	flushed := nextTick()
	noError(t, os.WriteFile(dir+"/other", []byte("3"), 0o600))
	found, err := (&scan{against: b, flushed: flushed}).run(t.Context(), dir)
	noError(t, err)
	wantChanged(t, dir, baseline{files: found.settled}, 1)
}

func TestScanNoticesAnotherWriter(t *testing.T) {
	dir, b := scanned(t)
	still := time.Now()
	nextTick()
	noError(t, os.WriteFile(dir+"/a/b/file", nil, 0o600))
	_, err := (&scan{against: b, still: still}).run(t.Context(), dir)
	wantError(t, err, `"file" changed while the task was paused`)
}
