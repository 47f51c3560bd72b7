package client

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/client/migrate"
	"cube/client/runner"
	"cube/internal/lib/model"
	"cube/internal/lib/rpc"
)

// If an instance replaces one on another node, the migrate block determines when it becomes healthy. For all other
// instances, the update block does.
func TestMovedInstanceUsesMigrateSettings(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		slow := func(j *api.Job) {
			j.Tasks[0].Update.MinHealthyTime, j.Tasks[0].Migrate.MinHealthyTime = 5*time.Second, 20*time.Second
		}
		placed := w.s.placeAs(w.c.NodeID(), job(nil, slow), model.Assignment{})
		moved := w.s.placeAs(w.c.NodeID(), job(nil, slow), model.Assignment{Slot: 1, Moved: true})
		w.after(7 * time.Second)
		w.wantHealth(placed, api.HealthHealthy)
		w.wantHealth(moved, api.HealthUnknown)
		w.down()
		w.up()
		w.after(5 * time.Second)
		w.wantHealth(moved, api.HealthUnknown)
		w.after(15 * time.Second)
		w.wantHealth(moved, api.HealthHealthy)
	})
}

// Only the next instance of the same slot gets the data.
func TestStickyDataOnSameNode(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		w.after(time.Second)
		sticky := func(j *api.Job) {
			j.Tasks[0].EphemeralDisk = &api.EphemeralDisk{Destination: "/alloc",
				Sticky: true}
		}
		own := func(id api.ID) string {
			return migrate.DataDir(filepath.Join(w.dir, "client", "alloc", model.NewIDText("c0ffee").Format(id)))
		}
		said := func(id api.ID) string {
			b, _ := os.ReadFile(filepath.Join(own(id), "said"))
			return string(b)
		}
		first := w.s.place(w.c.NodeID(), job(nil, sticky), 0)
		w.after(time.Second)
		if err := os.WriteFile(filepath.Join(own(first), "said"), []byte("by the first"), 0o600); err != nil {
			t.Fatal(err)
		}
		w.s.stop(first)
		w.after(time.Minute)
		w.down()
		w.up()
		other, stranger := w.s.place(w.c.NodeID(), job(nil, sticky), 1), w.s.place(w.c.NodeID(),
			job(nil, sticky, named("other")), 0)
		w.after(time.Second)
		next := w.s.place(w.c.NodeID(), job(nil, sticky), 0)
		w.after(time.Second)
		w.wantPhase(next, 0, api.PhaseRunning)
		if said(next) != "by the first" || said(first)+said(other)+said(stranger) != "" {
			t.Errorf("the next has %q; the first %q, another slot %q, another job %q", said(next), said(first),
				said(other), said(stranger))
		}
	})
}

// inherits simulates a node, n0, that has the sticky data of allocation 1. The returned place function starts an
// instance that should inherit that data. The own function returns an allocation's data directory on the local node.
func (w *world) inherits(t *testing.T) (place func(slot uint32, more ...func(*api.Job)) api.ID,
	own func(api.ID) string) {
	left := t.TempDir()
	if err := os.WriteFile(filepath.Join(left, "said"), []byte("on n0"), 0o600); err != nil {
		t.Fatal(err)
	}
	w.s.set(func() {
		w.s.fetch = func(ctx context.Context, node string, r rpc.FetchRequest) (io.ReadCloser, error) {
			if node != w.c.NodeID() || r.Previous != 1 {
				return nil, api.Errorf(api.CodeConflict, "node n0 is down")
			}
			if r.Copied {
				return nil, nil
			}
			in, out := io.Pipe()
			go func() { out.CloseWithError(migrate.Pack(ctx, out, left)) }()
			return in, nil
		}
	})
	place = func(slot uint32, more ...func(*api.Job)) api.ID {
		more = append(more, func(j *api.Job) {
			j.Tasks[0].EphemeralDisk = &api.EphemeralDisk{Destination: "/alloc", Sticky: true, Move: j.Meta["move"]}
		})
		return w.s.placeAs(w.c.NodeID(), job(nil, more...),
			model.Assignment{Slot: slot, Previous: model.PreviousAllocation{
				Allocation: api.ID(slot), Node: "n0", NodeName: "n0"}})
	}
	own = func(id api.ID) string {
		return migrate.DataDir(filepath.Join(w.dir, "client", "alloc", model.NewIDText("c0ffee").Format(id)))
	}
	return place, own
}

// The data arrives before the instance or any of its hooks start. If the data is unavailable, the task determines
// whether the instance starts without it or waits.
func TestStickyDataFromAnotherNode(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		w.after(time.Second)
		place, own := w.inherits(t)
		id := place(1, prestart("first", map[string]any{"run_for": "5s"}))
		w.after(time.Second)
		if b, err := os.ReadFile(filepath.Join(own(id), "said")); err != nil || string(b) != "on n0" {
			t.Errorf("the prestart finds %q, %v", b, err)
		}
		w.after(5*time.Second + api.DefaultMinHealthyTime)
		if st := w.wantPhase(id, 0, api.PhaseRunning); !strings.HasPrefix(wording.Reason(st.Message),
			"data fetched from node n0: 1 KiB in ") {
			t.Errorf("unexpected status: %+v", st)
		}
		never := func(j *api.Job) { j.Meta = map[string]string{"move": api.DiskMoveNever} }
		without := place(2, named("two"), never)
		w.after(time.Second + api.DefaultMinHealthyTime)
		w.wantMessage(without, 0, api.PhaseRunning,
			"starting with an empty sticky disk, without the data from node n0")
		lost := place(4, named("four"), never, func(j *api.Job) {
			j.Tasks[0].Config = map[string]any{"run_for": "10ms",
				"exit_code": 1}
		})
		w.after(500 * time.Millisecond)
		w.wantMessage(lost, 1, api.PhasePending,
			"exit code 1; starting with an empty sticky disk, without the data from node n0; restart 1 in 1s")
		must := place(3, named("three"))
		w.after(500 * time.Millisecond)
		w.wantMessage(must, 1, api.PhasePending,
			"failed to fetch data from node n0: node n0 is down; to start empty, run "+
				"'cube task restart -instance 3 -accept-loss three three/web'; restart 1 in 1s")
	})
}

// The client keeps the data for a while, even if the servers don't list it.
func TestStickyDataIsKeptForOtherNodes(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		w.after(time.Second)
		_, own := w.inherits(t)
		sticky := func(j *api.Job) {
			j.Tasks[0].EphemeralDisk = &api.EphemeralDisk{Destination: "/alloc",
				Sticky: true}
		}
		id := w.s.place(w.c.NodeID(), job(nil, sticky), 0)
		w.after(time.Second)
		if err := os.WriteFile(filepath.Join(own(id), "said"), []byte("here"), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := w.c.EphemeralDisk(t.Context(), id, false); api.CodeOf(err) != api.CodeBusy {
			t.Errorf("fetching a running instance's data returned %v", err)
		}
		w.s.stop(id)
		w.after(time.Minute)
		w.after(runner.StickyDataRetention) // Only disks that may be lost end this soon.
		for n := range 2 * runner.KeepTotal {
			w.s.stop(w.s.place(w.c.NodeID(), job(nil, named(fmt.Sprint("other", n))), 0))
			w.after(time.Second)
		}
		w.down()
		w.up()
		w.after(time.Second)
		in, err := w.c.EphemeralDisk(t.Context(), id, false)
		if err != nil {
			t.Fatal(err)
		}
		to := filepath.Join(t.TempDir(), "to")
		if _, err := migrate.Unpack(in, to, "", migrate.Limits{Bytes: 100, Entries: 1},
			func(int64, int64) {}); err != nil {
			t.Fatal(err)
		}
		in.Close()
		if b, err := os.ReadFile(filepath.Join(to, "said")); string(b) != "here" || err != nil {
			t.Errorf("the other node has %q, %v", b, err)
		}
		if _, err := w.c.EphemeralDisk(t.Context(), id, true); err != nil {
			t.Error(err)
		}
		if _, err := w.c.EphemeralDisk(t.Context(), id, false); api.CodeOf(err) != api.CodeNotFound {
			t.Errorf("the data was not deleted: %v", err)
		}
		if _, err := w.c.EphemeralDisk(t.Context(), 12345, false); api.CodeOf(err) != api.CodeNotFound {
			t.Errorf("a stranger's: %v", err)
		}
	})
}

// If the node were lost now, the servers would take the slot for one that has never had data.
func TestStickyDiskIsReportedBeforeItIsUsed(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		w.after(time.Second)
		place, _ := w.inherits(t)
		w.s.set(func() { w.s.spacing = time.Second })
		w.s.place(w.c.NodeID(), job(nil, named("other")), 0) // Its report delays the next one.
		w.after(100 * time.Millisecond)
		id := place(0)
		w.after(10 * time.Second)
		w.wantPhase(id, 0, api.PhaseRunning)
		w.s.set(func() {
			i := slices.IndexFunc(w.s.seen, func(s model.AllocationStatus) bool { return s.HasDisk })
			if w.s.seen[i].StartedAt != 0 {
				t.Error("the instance ran before the servers knew of its disk")
			}
		})
	})
}
