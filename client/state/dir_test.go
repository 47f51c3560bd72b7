package state

import (
	"cmp"
	"os"
	"path/filepath"
	"testing"
	"time"

	"cube/client/migrate"
)

// A node that has lost its state or its identity knows none of its directories.
func TestSweepSparesStickyData(t *testing.T) {
	d := &Dir{path: t.TempDir()}
	for _, file := range []string{
		migrate.OwnerFile("sticky"), migrate.DataDir("sticky") + "/said",
		migrate.OwnerFile("moved"), migrate.DataDir("scratch") + "/said",
	} {
		path := d.Allocation(file)
		if err := cmp.Or(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte("web"), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	_, err := d.Sweep(nil, time.Now().Add(time.Hour))
	if left, _ := filepath.Glob(d.Allocation("*")); err != nil || len(left) != 1 || left[0] != d.Allocation("sticky") {
		t.Errorf("the sweep has left %v, %v", left, err)
	}
}
