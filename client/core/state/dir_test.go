package state

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestSweepRemovesUnknownDirectories(t *testing.T) {
	d := &Dir{path: t.TempDir()}
	for _, file := range []string{"known/data/said", "unknown/data/said"} {
		path := d.Allocation(file)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte("web"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	_, err := d.Sweep(map[string]bool{"known": true}, time.Now().Add(time.Hour))
	if left, _ := filepath.Glob(d.Allocation("*")); err != nil || len(left) != 1 || left[0] != d.Allocation("known") {
		t.Errorf("the sweep has left %v, %v", left, err)
	}
}
