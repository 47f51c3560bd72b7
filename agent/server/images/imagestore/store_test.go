package imagestore

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/internal/lib/ociarchive"
	"cube/internal/protocol/rpc"
)

type rig struct {
	*Store
	t *testing.T
}

func newRig(t *testing.T, dir string) rig {
	s, err := Open(filepath.Join(dir, "images"), 1<<20, hclog.NewNullLogger())
	if err != nil {
		t.Fatal(err)
	}
	return rig{s, t}
}

func setOf(blobs ...api.Blob) rpc.BlobSet { return rpc.BlobSet{Namespace: "shop", Blobs: blobs} }

func (r rig) send(b api.Blob, offset int64, chunk io.Reader, want api.Code) {
	r.t.Helper()
	if _, err := r.Append("shop", api.BlobUpload{Blob: b, Offset: offset}, chunk, 1<<20); api.CodeOf(err) != want {
		r.t.Fatalf("got %v, want code %q", err, want)
	}
}

func (r rig) put(content string) api.Blob {
	r.t.Helper()
	b := ociarchive.BlobOf([]byte(content))
	r.send(b, 0, strings.NewReader(content), "")
	return b
}

func (r rig) sweep(roots Roots) {
	r.t.Helper()
	if err := r.Sweep(func() (Roots, error) { return roots, nil }); err != nil {
		r.t.Fatal(err)
	}
}

func (r rig) wantFiles(want int) {
	r.t.Helper()
	files, _ := filepath.Glob(filepath.Join(r.dir, "*", "*"))
	if len(files) != want || len(r.blobs) != want || (want == 0 && (r.used != 0 || r.unwritten != 0)) {
		r.t.Fatalf("want %d files, got %v, with %d entries and %d bytes", want, files, len(r.blobs), r.used)
	}
}

func TestResumeUpload(t *testing.T) {
	r := newRig(t, t.TempDir())
	b := ociarchive.BlobOf([]byte("0123456789"))
	r.send(b, 0, strings.NewReader("012345"), "")
	r.send(b, 6, io.MultiReader(strings.NewReader("xx"), iotest.ErrReader(io.ErrUnexpectedEOF)), api.CodeInvalid)
	r.send(b, 8, strings.NewReader("89"), api.CodeConflict)
	r.send(b, 6, strings.NewReader("6789 and more"), api.CodeInvalid)
	if missing, err := r.Lease(setOf(b)); err != nil || len(missing) != 1 || missing[0].Offset != 6 {
		t.Fatalf("got %+v, %v", missing, err)
	}
	r.send(b, 6, strings.NewReader("6789"), "")
	stream, err := r.OpenBlob(Key{"shop", b.Digest})
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Close()
	if got, err := io.ReadAll(stream); string(got) != "0123456789" || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
	if r.Has(rpc.BlobSet{Namespace: "blog", Blobs: []api.Blob{b}}) {
		t.Error("another namespace has the blob")
	}
}

func TestRefusedUploadsLeaveNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		r := newRig(t, dir)
		b := ociarchive.BlobOf([]byte("0123456789"))
		r.send(b, 0, strings.NewReader("01234"), "")
		r.send(b, 5, strings.NewReader("5678X"), api.CodeInvalid)
		r.send(b, 0, iotest.ErrReader(io.ErrUnexpectedEOF), api.CodeInvalid)
		r.send(api.Blob{Digest: b.Digest, Size: 2 << 20}, 0, strings.NewReader("x"), api.CodeTooLarge)
		r.wantFiles(0)

		r.send(b, 0, strings.NewReader("01234"), "")
		time.Sleep(uploadLease + time.Second)
		r.sweep(Roots{})
		r.wantFiles(0)

		r.send(b, 0, strings.NewReader("01234"), "")
		newRig(t, dir).wantFiles(0)
	})
}

func TestUploadsInProgressCountAgainstFreeSpace(t *testing.T) {
	r := newRig(t, t.TempDir())
	total, free, err := r.disk()
	if err != nil {
		t.Fatal(err)
	}
	r.limit = 2 * total
	first, second := ociarchive.BlobOf([]byte("first")), ociarchive.BlobOf([]byte("second"))
	first.Size = (free - diskReserve) / 3 * 2
	second.Size = first.Size
	r.send(first, 0, strings.NewReader("x"), "")
	r.send(second, 0, strings.NewReader("x"), api.CodeTooLarge)
	r.send(first, 0, iotest.ErrReader(io.ErrUnexpectedEOF), api.CodeInvalid) // gives up the reservation
	r.send(second, 0, strings.NewReader("x"), "")
}

func TestOverlappingSweepsKeepANewImage(t *testing.T) {
	r := newRig(t, t.TempDir())
	b := r.put("committed after the first sweep has read the state")
	var second sync.WaitGroup
	err := r.Sweep(func() (Roots, error) {
		done := make(chan struct{})
		second.Go(func() {
			defer close(done)
			_ = r.Sweep(func() (Roots, error) { // fails only if this function does
				return Roots{Blobs: map[Key]bool{{"shop", b.Digest}: true}}, nil
			})
		})
		// Give the second sweep a chance to overtake this one. Virtual time can't be used, because it stands still
		// while a goroutine waits for a mutex.
		select {
		case <-done:
		case <-time.After(200 * time.Millisecond):
		}
		return Roots{}, nil
	})
	second.Wait()
	if err != nil || !r.Has(setOf(b)) {
		t.Errorf("the image has lost its blob (error: %v)", err)
	}
}

func TestCorruptFileIsRemoved(t *testing.T) {
	for _, content := range []string{"0123456780", "01234"} {
		r := newRig(t, t.TempDir())
		k := Key{"shop", r.put("0123456789").Digest}
		if err := os.WriteFile(r.path(k), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		stream, err := r.OpenBlob(k)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(stream); err == nil || len(got) == 10 {
			t.Errorf("got %q, %v", got, err)
		}
		stream.Close()
		r.wantFiles(0)
	}
}

func TestRestoreKeepsBlobsForADay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, t.TempDir())
		r.sweep(Roots{Blobs: map[Key]bool{{"shop", r.put("newer than the snapshot").Digest}: true}})
		r.sweep(Roots{Epoch: 1})
		time.Sleep(recoveryLease - time.Minute)
		r.sweep(Roots{Epoch: 1})
		r.wantFiles(1)
		time.Sleep(2 * time.Minute)
		r.sweep(Roots{Epoch: 1})
		r.wantFiles(0)
	})
}

// TestSweepNeverBreaksAnImage interleaves pushes that share blobs with deletions and sweeps, including steps that
// happen after a sweep has read the state. Like the state machine, it rejects a commit if an image has been deleted
// since the push took its lease.
func TestSweepNeverBreaksAnImage(t *testing.T) {
	for seed := range uint64(10) {
		synctest.Test(t, func(t *testing.T) {
			r, random := newRig(t, t.TempDir()), rand.New(rand.NewPCG(seed, 0))
			type push struct {
				set   rpc.BlobSet
				began time.Time
			}
			var images, pushes []push
			var step func(kinds int)
			step = func(kinds int) {
				kind := random.IntN(kinds)
				switch {
				case kind == 0:
					set := setOf(r.put(fmt.Sprint("base", random.IntN(2))), r.put(fmt.Sprint("app", random.IntN(4))))
					if missing, err := r.Lease(set); len(missing) > 0 || err != nil {
						t.Fatal(missing, err)
					}
					pushes = append(pushes, push{set, time.Now()})
				case kind == 1 && len(pushes) > 0:
					if time.Since(pushes[0].began) <= MaxCommitTime {
						images = append(images, pushes[0])
					}
					pushes = pushes[1:]
				case kind == 2 && len(images) > 0:
					images, pushes = images[1:], nil
				case kind == 3:
					time.Sleep(time.Duration(random.IntN(50)) * time.Minute)
				case kind == 4:
					_ = r.Sweep(func() (Roots, error) { // fails only if this function does
						roots := Roots{Blobs: map[Key]bool{}}
						for _, i := range images {
							for _, b := range i.set.Blobs {
								roots.Blobs[Key{"shop", b.Digest}] = true
							}
						}
						for range random.IntN(4) {
							step(4)
						}
						return roots, nil
					})
				}
			}
			for n := range 300 {
				step(5)
				for _, i := range images {
					if !r.Has(i.set) {
						t.Fatalf("seed %d, step %d: an image has lost a blob", seed, n)
					}
				}
			}
			time.Sleep(pushLease + time.Second)
			r.sweep(Roots{})
			r.wantFiles(0)
		})
	}
}

func TestTransferLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var transfers Transfers
		begin := func(holder string) error {
			end, err := transfers.Begin(t.Context(), holder)
			if err == nil {
				EndOnStall(io.NopCloser(bytes.NewReader(nil)), end) // The receiver never reads.
			}
			return err
		}
		if err := errors.Join(begin("greedy"), begin("greedy")); err != nil {
			t.Fatal(err)
		}
		if err := begin("greedy"); api.CodeOf(err) != api.CodeBusy {
			t.Errorf("a third transfer for one node: %v", err)
		}
		for n := range MaxTransfers - 2 {
			if err := begin(fmt.Sprint(n)); err != nil {
				t.Fatal(err)
			}
		}
		if err := begin("late"); api.CodeOf(err) != api.CodeBusy {
			t.Errorf("a ninth transfer: %v", err)
		}
		time.Sleep(stallTimeout - 2*transferWait - time.Second)
		if err := begin("late"); err != nil {
			t.Errorf("after the first transfers have stalled: %v", err)
		}
		time.Sleep(2 * stallTimeout)
	})
}

func TestNamespaceCannotReserveTheWholeStore(t *testing.T) {
	r := newRig(t, t.TempDir())
	announce := func(namespace string, n int) error {
		b := api.Blob{Digest: fmt.Sprintf("sha256:%064x", n), Size: minCharge}
		_, err := r.Upload(namespace, api.BlobUpload{Blob: b}, strings.NewReader("x"))
		return err
	}
	n := 0
	for announce("blog", n) == nil {
		n++
	}
	if err := announce("shop", 0); n != 12 || err != nil {
		t.Errorf("blog has reserved %d sixteenths, and shop got %v", n, err)
	}
}

func TestRefusalSaysIfTheDiskIsTheLimit(t *testing.T) {
	r := newRig(t, t.TempDir())
	total, _, err := r.disk()
	if err != nil {
		t.Fatal(err)
	}
	for size, want := range map[int64]bool{2 << 20: false, 2 * total: true} {
		_, err := r.Lease(setOf(api.Blob{Digest: ociarchive.BlobOf(nil).Digest, Size: size}))
		if _, onDisk := errors.AsType[*DiskError](err); onDisk != want || api.CodeOf(err) != api.CodeTooLarge {
			t.Errorf("%d bytes: got %#v", size, err)
		}
	}
}
