//go:build integration

package client

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"cube/api"
	"cube/client/core/state"
)

// TestRealFullDisk fills a small file system while the client uses it. It needs permission to mount one.
func TestRealFullDisk(t *testing.T) {
	dir := t.TempDir()
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "size=512k"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(dir, 0); err != nil {
			t.Error(err)
		}
	})
	filler := filepath.Join(dir, "filler")
	fill := func(t *testing.T) {
		err := os.WriteFile(filler, make([]byte, 1<<20), 0o600)
		if !state.IsDiskFull(err) {
			t.Fatalf("the disk is not full: %v", err)
		}
	}
	inWorld(t, func(t *testing.T, w *world) {
		w.dir = dir
		w.up()
		first := w.s.place(w.c.NodeID(), job(nil), 0)
		w.after(time.Second)
		fill(t)
		var more []api.ID
		for slot := range uint32(40) {
			more = append(more, w.s.place(w.c.NodeID(), job(nil), slot+1))
		}
		w.after(10 * time.Second)
		said := 0
		for _, id := range more {
			if st := w.s.status(id); strings.Contains(string(st.Message), "no space left on device") {
				said++
			} else if st.Phase != api.PhaseRunning {
				t.Errorf("on a full disk an instance is reported as %+v", st)
			}
		}
		if problem := w.s.node(w.c.NodeID()).Attributes["client.trouble"]; said == 0 && problem == "" {
			t.Error("the full disk was not reported")
		}
		w.wantPhase(first, 0, api.PhaseRunning)
		node := w.c.NodeID()
		w.down()
		w.up() // the disk is still full
		w.after(10 * time.Second)
		w.wantPhase(first, 0, api.PhaseRunning)
		w.down()
		if err := os.Remove(filepath.Join(dir, "client", "state.db")); err != nil {
			t.Fatal(err)
		}
		fill(t)
		w.up() // there is not even space for a new state.db
		if w.c.NodeID() != node {
			t.Errorf("node ID = %s, want %s", w.c.NodeID(), node)
		}
		w.after(10 * time.Second)
		w.wantPhase(first, 0, api.PhaseRunning)
		if err := os.Remove(filler); err != nil {
			t.Fatal(err)
		}
		w.after(10 * time.Minute)
		for _, id := range more {
			if st := w.s.status(id); st.Phase != api.PhaseRunning {
				t.Errorf("unexpected status after freeing space: %+v", st)
			}
		}
		w.down()
		if _, left, err := openAndClose(filepath.Join(dir, "client", "state.db")); err != nil ||
			len(left.Allocations) != 41 {
			t.Errorf("state.db holds %d allocations, %v; want 41", len(left.Allocations), err)
		}
	})
}
