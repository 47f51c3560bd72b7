package client

import (
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"cube/api"
	"cube/client/core/state"
)

// fullDisk is a store whose writes fail while full is set.
type fullDisk struct {
	state.Store
	full *atomic.Bool
}

func (f fullDisk) Save(b *state.Changes) error {
	if f.full.Load() {
		return &os.PathError{Op: "write", Path: "state.db", Err: syscall.ENOSPC}
	}
	return f.Store.Save(b)
}

func TestFullDisk(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		var full atomic.Bool
		w.alter = func(c *Client) {
			c.save.WrapStore(func(st state.Store) state.Store { return fullDisk{st, &full} })
		}
		w.up()
		first := w.s.place(w.c.NodeID(), job(nil), 0)
		w.after(time.Second)
		full.Store(true)
		second := w.s.place(w.c.NodeID(), job(nil), 1)
		w.after(time.Minute)
		w.wantPhase(first, 0, api.PhaseRunning)
		w.wantPhase(second, 0, api.PhaseRunning)
		problem := func() string { return w.s.node(w.c.NodeID()).Attributes["client.trouble"] }
		if !strings.Contains(problem(), "no space left") {
			t.Errorf("unexpected client.trouble attribute: %q", problem())
		}
		full.Store(false)
		w.after(time.Minute)
		if problem() != "" {
			t.Errorf("client.trouble after freeing space: %q", problem())
		}
		w.down()
		_, left, err := openAndClose(filepath.Join(w.dir, "client", "state.db"))
		if err != nil || len(left.Allocations) != 2 {
			t.Errorf("state.db holds %+v, %v; want both allocations", left, err)
		}
	})
}

func openAndClose(path string) (*state.BoltStore, *state.Saved, error) {
	st, left, err := state.OpenStore(path)
	if err == nil {
		err = st.Close()
	}
	return st, left, err
}
