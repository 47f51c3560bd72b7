package rpc

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"cube/api"
)

// BackUpVolume uploads 5 MiB, and reports what follows the first 5 MiB of the answer as the snapshot.
func (*node) BackUpVolume(ctx context.Context, _ BackupOrder, repository http.Handler,
	progress func(api.VolumeBackupProgress)) (*BackupResult, error) {
	progress(api.VolumeBackupProgress{Stage: api.BackupPaused, Copied: 1, To: "forged"})
	w := httptest.NewRecorder()
	repository.ServeHTTP(w,
		httptest.NewRequestWithContext(ctx, "POST", "/data/1", bytes.NewReader(make([]byte, 5<<20))))
	w.Body.Next(5 << 20)
	return &BackupResult{Snapshot: w.Body.String()}, nil
}

func (*node) RestoreVolume(_ context.Context, o RestoreOrder, _ http.Handler) error {
	return api.Errorf(api.CodeConflict, "no room for %s\x1b", o.Snapshot)
}

func TestLendRepository(t *testing.T) {
	s := httptest.NewServer(NewWorkerHandler(&node{}))
	defer s.Close()
	w := NewWorker(redirect{s.URL})
	var seen api.VolumeBackupProgress
	progress := func(p api.VolumeBackupProgress) { seen = p }
	for id, valid := range map[string]bool{strings.Repeat("a", 64): true, "--help": false} {
		_, err := w.BackUpVolume(t.Context(), BackupOrder{},
			http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if n, _ := io.Copy(io.Discard, r.Body); n == 5<<20 && n == r.ContentLength {
					io.CopyN(w, bytes.NewReader(append(make([]byte, n), id...)), n+int64(len(id)))
				}
			}), progress)
		if (err == nil) != valid || seen != (api.VolumeBackupProgress{Stage: api.BackupPaused, Copied: 1}) {
			t.Errorf("snapshot %s: %v, %+v", id, err, seen)
		}
	}
	err := w.RestoreVolume(t.Context(), RestoreOrder{Snapshot: "it"}, nil)
	if api.CodeOf(err) != api.CodeConflict || strings.Contains(err.Error(), "\x1b") {
		t.Errorf("restore: %q", err)
	}

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := false
	_, err = w.BackUpVolume(ctx, BackupOrder{}, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		cancel()
		_, _ = io.Copy(io.Discard, r.Body)
		ended = true
	}), progress)
	if err == nil || !ended {
		t.Errorf("a canceled call returned %v; the repository was idle: %v", err, ended)
	}
}
