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
)

// fullDisk is a store whose writes fail while full is set.
type fullDisk struct {
	store
	full *atomic.Bool
}

func (f fullDisk) Save(b *stateChanges) error {
	if f.full.Load() {
		return &os.PathError{Op: "write", Path: "state.db", Err: syscall.ENOSPC}
	}
	return f.store.Save(b)
}

func TestFullDisk(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		var full atomic.Bool
		w.alter = func(c *Client) {
			c.save.wrapStore(func(st store) store { return fullDisk{st, &full} })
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

func openAndClose(path string) (*boltStore, *savedState, error) {
	st, left, err := openStore(path)
	if err == nil {
		err = st.Close()
	}
	return st, left, err
}
