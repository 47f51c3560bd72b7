package volumestore

import (
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"cube/api"
)

func TestSizesOnlyCountTheVolume(t *testing.T) {
	dir, outside := t.TempDir(), t.TempDir()
	data := make([]byte, 1<<20)
	rand.Read(data)
	if err := errors.Join(os.WriteFile(filepath.Join(dir, "a"), data, 0o600),
		os.WriteFile(filepath.Join(outside, "b"), data, 0o600),
		os.Symlink(outside, filepath.Join(dir, "out")), os.Symlink(dir, filepath.Join(outside, "in"))); err != nil {
		t.Fatal(err)
	}
	var s Sizes
	volumes := []api.NodeVolume{{Name: "db", Path: filepath.Join(outside, "in")},
		{Name: "proc", Path: dir, System: true}}
	s.FillSizes(volumes)
	s.MeasureSizes(t.Context(), volumes)
	s.FillSizes(volumes)
	if volumes[0].Size>>20 != 1 || volumes[1].Size != 0 {
		t.Errorf("got %+v, want 1 MiB and no size", volumes)
	}
}

func TestSizesOfABusySpoolAreRarelyReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Sizes
		volumes := []api.NodeVolume{{Name: "spool"}}
		s.FillSizes(volumes)
		reports := func(size int64) bool {
			before := volumes[0].Size
			s.note(idOf(&volumes[0]), size, 0)
			s.FillSizes(volumes)
			return volumes[0].Size != before
		}
		if !reports(100<<20) || reports(101<<20) || reports(0) {
			t.Fatal("want a report of the first size, but none of a small change or a failed measurement")
		}
		n := 0
		for minute := range int64(24 * 60) {
			time.Sleep(time.Minute)
			if reports((1 + minute%2*50) << 20) {
				n++
			}
		}
		if n < 24 || n > 24+sizeBurst {
			t.Errorf("%d reports in a day, want one an hour after the burst", n)
		}
		if !reports(200 << 20) {
			t.Error("a new record was held back")
		}
	})
}
