package volumestore

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"
)

// withSpool runs work with a spool that is offline and has used up its memory. Its disk has 1000 bytes.
func withSpool(t *testing.T,
	work func(context.Context, *spool, *atomic.Uint64) error) (uploaded string, err error) {
	synctest.Test(t, func(t *testing.T) {
		ctx, abort := context.WithCancelCause(t.Context())
		dir := t.TempDir()
		s := newSpool(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			uploaded += string(body)
			io.WriteString(w, "[]")
		}), dir+"/spool", abort)
		var free atomic.Uint64
		free.Store(110)
		s.statfs = func(_ string, fs *unix.Statfs_t) error {
			*fs = unix.Statfs_t{Bsize: 1, Blocks: 1000, Bavail: free.Load()}
			return nil
		}
		s.inMemory = spoolMemory
		s.holdsPacks.Store(true)
		s.offline.Store(true)
		err = s.serveWhile(ctx, func() error {
			serve(s, "POST", "/data/a", "orders")
			if left, _ := os.ReadDir(dir); len(left) > 0 || uploaded != "" {
				t.Errorf("a crash would leave %v, and the store has %q", left, uploaded)
			}
			noError(t, context.Cause(ctx))
			return work(ctx, s, &free)
		})
	})
	return uploaded, err
}

func serve(h http.Handler, method, path, body string) {
	h.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(method, path, strings.NewReader(body)))
}

func TestSpoolUploadsLater(t *testing.T) {
	got, err := withSpool(t, func(ctx context.Context, s *spool, _ *atomic.Uint64) error { return s.upload(ctx) })
	if got != "orders" || err != nil {
		t.Errorf("uploaded %q: %v", got, err)
	}
}

func TestSpoolNeitherFillsTheDiskNorWaitsForTheStore(t *testing.T) {
	for want, event := range map[string]func(*spool, *atomic.Uint64){
		"at least 17 bytes": func(s *spool, _ *atomic.Uint64) { serve(s, "POST", "/data/b", "more orders") },
		"at least 6 bytes":  func(_ *spool, free *atomic.Uint64) { free.Store(99) },
		"needed the store":  func(s *spool, _ *atomic.Uint64) { serve(s, "GET", "/data/old", "") },
	} {
		_, err := withSpool(t, func(ctx context.Context, s *spool, free *atomic.Uint64) error {
			event(s, free)
			time.Sleep(2 * spoolPoll)
			return context.Cause(ctx)
		})
		wantError(t, err, want)
	}
}
