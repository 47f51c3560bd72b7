package oomscore

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"
)

func TestOnlyAThrashingMachineAsksForAKill(t *testing.T) {
	for name, c := range map[string]struct {
		total, available, swap int // in MiB
		stall                  string
		kills                  bool
	}{
		"thrashing":               {2048, 20, 0, "35.10", true},
		"full, but working":       {2048, 20, 0, "0.50", false},
		"a task at its own limit": {2048, 900, 0, "80.00", false},
		"swapping":                {2048, 20, 1024, "80.00", false},
		"a large machine":         {65536, 1024, 0, "35.10", false},
	} {
		r := thrashingGuard{proc: t.TempDir()}
		err := os.CopyFS(r.proc, fstest.MapFS{
			"pressure/memory": {Data: []byte("some avg10=" + c.stall + " avg60=1.00 total=9\nfull avg10=0.00\n")},
			"meminfo": {Data: fmt.Appendf(nil, "MemTotal: %d kB\nMemAvailable: %d kB\nSwapFree: %d kB\n",
				c.total<<10, c.available<<10, c.swap<<10)},
		})
		if err != nil {
			t.Fatal(err)
		}
		for i, want := range []bool{c.kills, false} {
			r.check()
			if asked := os.Remove(filepath.Join(r.proc, "sysrq-trigger")) == nil; asked != want {
				t.Errorf("%s, check %d: asked for a kill: %t", name, i+1, asked)
			}
		}
	}
}
