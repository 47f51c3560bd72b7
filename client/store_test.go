package client

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"cube/api"
	"cube/client/core/state"
	"cube/client/driver"
	"cube/client/driver/fake"
)

// TestDamagedStateIsRebuilt damages state.db in several ways. Instances keep running, and the restart counts are
// recovered from the instances' labels.
func TestDamagedStateIsRebuilt(t *testing.T) {
	damage := map[string]func(b []byte) []byte{
		"empty":    func(b []byte) []byte { return nil },
		"garbage":  func(b []byte) []byte { return bytes.Repeat([]byte("not a database\n"), 5000) },
		"one byte": func(b []byte) []byte { return b[:1] },
		"page 0":   func(b []byte) []byte { return b[:4096] },
		"no heads": func(b []byte) []byte { clear(b[:8192]); return b },
		"zeroed":   func(b []byte) []byte { clear(b[8192:]); return b },
		"text": func(b []byte) []byte {
			return bytes.Replace(b, []byte(`"Task":"web"`), []byte(`"Task":"bew"`),
				-1)
		},
	}
	for _, n := range []int{2, 3, 4, 5, 6, 8} {
		damage["half of page "+string(rune('0'+n))] = func(b []byte) []byte { return b[:min(len(b), 4096*n+2048)] }
	}
	for name, spoil := range damage {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				w.up()
				id := w.s.place(w.c.NodeID(), job(nil), 0)
				w.after(time.Second)
				w.engine.Kill(id, driver.Exit{Code: 1})
				w.after(2 * time.Second)
				before := w.only()
				w.down()
				file := filepath.Join(w.dir, "client", "state.db")
				b, err := os.ReadFile(file)
				if err != nil {
					t.Fatal(err)
				}
				if err := os.WriteFile(file, spoil(b), 0o600); err != nil {
					t.Fatal(err)
				}
				w.up()
				w.after(time.Second)
				if i := w.only(); i != before {
					t.Errorf("after the damage got %+v, want %+v", i, before)
				}
				w.wantPhase(id, 1, api.PhaseRunning)
				w.engine.Kill(id, driver.Exit{Code: 1})
				w.after(10 * time.Second)
				w.wantPhase(id, 2, api.PhaseRunning)
				w.down()
				w.up() // the rebuilt file is valid
				w.after(time.Second)
				w.wantPhase(id, 2, api.PhaseRunning)
			})
		})
	}
}

func TestStateDamagedWhileRunning(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		var once atomic.Bool
		w.alter = func(c *Client) {
			c.save.WrapStore(func(st state.Store) state.Store { return damagedOnce{st, &once} })
		}
		w.up()
		id := w.s.place(w.c.NodeID(), job(nil), 0)
		w.after(time.Minute)
		w.wantPhase(id, 0, api.PhaseRunning)
		w.down()
		_, left, err := openAndClose(filepath.Join(w.dir, "client", "state.db"))
		if err != nil || len(left.Allocations) != 1 || len(left.Specs) != 1 || left.Cluster.Cluster != w.s.cluster {
			t.Errorf("the new state.db holds %+v, %v; want the allocation, its job and the cluster", left, err)
		}
	})
}

// damagedOnce is a store whose first write of an allocation fails with state.ErrCorrupt.
type damagedOnce struct {
	state.Store
	did *atomic.Bool
}

func (d damagedOnce) Save(b *state.Changes) error {
	if len(b.Allocations) > 0 && d.did.CompareAndSwap(false, true) {
		_ = d.Store.Close()
		return state.ErrCorrupt
	}
	return d.Store.Save(b)
}

func TestInvalidDataDirectory(t *testing.T) {
	dir := t.TempDir()
	cfg := func() Config {
		w := &world{T: t, s: newServers(), engine: fake.NewEngine(), dir: dir}
		return w.config()
	}
	first, err := New(cfg())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := New(cfg()); api.CodeOf(err) != api.CodeConflict ||
		!strings.Contains(err.Error(), "in use by another Cube client") {
		t.Errorf("a second client in one directory gives %v", err)
	}
	end := func(c *Client) {
		t.Helper()
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if err := c.Run(ctx); err != nil {
			t.Fatal(err)
		}
	}
	end(first)
	path := filepath.Join(dir, "client")

	if err := os.WriteFile(filepath.Join(path, "node-id"), []byte(strings.Repeat("ab", 16)), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := New(cfg()); api.CodeOf(err) != api.CodeConflict ||
		!strings.Contains(err.Error(), "belongs to node "+first.NodeID()) {
		t.Errorf("another node's state gives %v", err)
	}
	if err := os.WriteFile(filepath.Join(path, "node-id"), []byte("me\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := New(cfg()); api.CodeOf(err) != api.CodeInvalid {
		t.Errorf("invalid node-id: got error %v", err)
	}
	if err := os.Remove(filepath.Join(path, "node-id")); err != nil {
		t.Fatal(err)
	}
	again, err := New(cfg())
	if err != nil || again.NodeID() != first.NodeID() {
		t.Fatalf("without node-id the node is %v (%v), want %s as state.db says", again, err, first.NodeID())
	}
	end(again)
	fresh := cfg()
	fresh.NewIdentity = true
	other, err := New(fresh)
	if err != nil || other.NodeID() == first.NodeID() {
		t.Fatalf("with a new identity the node is %v (%v)", other, err)
	}
	end(other)
}
