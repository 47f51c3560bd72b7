package walarchive

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"cube/agent/server/storage/backup"
	"cube/internal/lib/pgwal"
	"cube/internal/protocol/seal"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// history is a log that grows, and its archive. The end-to-end tests read from a real database.
type history struct {
	Archive
	ctx    context.Context
	dir    string
	random *rand.Rand
	log    []byte
	now    time.Time
	writer *Writer
}

func newHistory(t *testing.T, seed uint64) *history {
	h := &history{ctx: t.Context(), dir: t.TempDir(), random: rand.New(rand.NewPCG(seed, 0)), now: time.Unix(18e8, 0)}
	h.Archive = Archive{backup.NewDirectory(h.dir), "log", seal.NewKey(), func(context.Context) error { return nil }}
	h.writer = must(h.Create(h.ctx, h.read, 0, h.now))
	return h
}

func (h *history) read(_ context.Context, from, to pgwal.LSN) ([]byte, error) {
	return h.log[from:min(to, from+3000)], nil
}

func (h *history) grow(w *Writer, size int) (err error) {
	for range size {
		h.log = append(h.log, byte(h.random.Uint32()))
	}
	h.now = h.now.Add(2 * time.Minute)
	for done := false; !done && err == nil; {
		done, err = w.Copy(h.ctx, h.read, pgwal.LSN(len(h.log)), h.now)
	}
	return err
}

func (h *history) index() Index { return must(h.List(h.ctx)) }

func TestArchiveKeepsTheLog(t *testing.T) {
	for seed := range uint64(5) {
		h, from := newHistory(t, seed), pgwal.LSN(0)
		deposed := must(h.index().Resume(h.ctx))
		for step := range 100 {
			earlier, size := h.index(), len(h.log)
			switch h.random.IntN(10) {
			case 0:
				deposed, h.writer = h.writer, must(earlier.Resume(h.ctx))
			case 1:
				must(0, h.grow(deposed, 100))
			case 2:
				must(0, earlier.Merge(h.ctx))
			case 3:
				from += pgwal.LSN(h.random.IntN(size - int(from) + 1))
				must(0, earlier.Trim(h.ctx, from))
			case 4, 5:
				must(0, h.grow(h.writer, 0))
			default:
				must(0, h.grow(h.writer, h.random.IntN(3000)))
			}
			x := h.index()
			got, err := io.ReadAll(x.Open(h.ctx, from))
			if err != nil || !bytes.Equal(got, h.log[from:]) || !x.Until().Equal(h.now) {
				t.Fatalf("seed %d, step %d: read %d of %d bytes, until %s: %v", seed, step, len(got),
					len(h.log[from:]), x.Until(), err)
			}
			got, err = io.ReadAll(earlier.Open(h.ctx, from))
			if err != nil || !bytes.HasPrefix(got, h.log[from:size]) {
				t.Fatalf("seed %d, step %d has disturbed a reader: %v", seed, step, err)
			}
		}
	}
}

// countingStore counts how often each file is read.
type countingStore struct {
	backup.Store
	reads map[string]int
}

func (s countingStore) Get(ctx context.Context, name string, limit int64) ([]byte, error) {
	s.reads[name]++
	return s.Store.Get(ctx, name, limit)
}

func TestMergeReadsEachPieceOnce(t *testing.T) {
	h := newHistory(t, 0)
	store := countingStore{h.Store, map[string]int{}}
	h.Store = store
	for i := range 90 { // three hours, and the first piece of the fourth
		must(0, h.grow(h.writer, i%2*100))
		must(0, h.index().Merge(h.ctx))
	}
	for range 90 { // three idle hours
		must(0, h.grow(h.writer, 0))
		must(0, h.index().Merge(h.ctx))
	}
	if len(h.index().pieces) != 5 {
		t.Errorf("got %v", h.index().pieces)
	}
	for name, n := range store.reads {
		if n > 1 {
			t.Errorf("%s was read %d times", name, n)
		}
	}
}

func TestDamageNamesTheLastMoment(t *testing.T) {
	for name, damage := range map[string]func(file, other string) error{
		"deleted": func(file, _ string) error { return os.Remove(file) },
		"altered": func(file, _ string) error { return os.Truncate(file, 80) },
		"swapped": func(file, other string) error { return os.WriteFile(file, must(os.ReadFile(other)), 0o600) },
	} {
		h := newHistory(t, 0)
		for range 5 {
			must(0, h.grow(h.writer, 100))
		}
		h.now = h.now.Add(time.Hour) // Only hours that have ended are merged.
		must(0, h.grow(h.writer, 100))
		p := h.index().pieces
		must(0, damage(filepath.Join(h.dir, h.file(p[3])), filepath.Join(h.dir, h.file(p[4]))))
		x := h.index()
		_, read := io.ReadAll(x.Open(h.ctx, 0))
		_, resumed := x.Resume(h.ctx)
		for i, err := range []error{read, resumed, x.Check(h.ctx, 0, 1, 1), x.Merge(h.ctx)} {
			if broken, ok := errors.AsType[*BrokenError](err); !ok || *broken != (BrokenError{p[2].end, p[2].until}) {
				t.Errorf("%s, reader %d: got %v", name, i, err)
			}
		}
	}
}

func TestAnotherHistoryIsNotAppended(t *testing.T) {
	for _, rewritten := range []int{0, 50, 5000} {
		h := newHistory(t, 0)
		must(0, h.grow(h.writer, 2000))
		h.log = h.log[:1950]
		if err := h.grow(must(h.index().Resume(h.ctx)), rewritten); err != ErrOtherHistory {
			t.Errorf("after a rollback and %d new bytes: got %v", rewritten, err)
		}
	}
}
