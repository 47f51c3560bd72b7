package volumestore

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"cube/api"
)

func TestEmpty(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s Store
		dir := t.TempDir()
		check := func(step string, err error, want bool) {
			t.Helper()
			volumes := []api.NodeVolume{{Name: "data", Path: dir}}
			s.markEmpty(volumes)
			if err != nil || volumes[0].Empty != want {
				t.Fatalf("%s: got Empty = %v (%v), want %v", step, volumes[0].Empty, err, want)
			}
		}
		check("new directory", nil, true)
		check("new file system", os.Mkdir(filepath.Join(dir, "lost+found"), 0o700), true)
		check("file written", os.WriteFile(filepath.Join(dir, "rows"), nil, 0o600), false)
		check("file just removed", os.Remove(filepath.Join(dir, "rows")), false)
		time.Sleep(emptyDelay) // virtual time
		check("after the delay", nil, true)
		check("unreadable", os.RemoveAll(dir), false)
	})
}
