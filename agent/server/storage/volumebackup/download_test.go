//go:build integration

package volumebackup

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"cube/agent/server/storage/backup"
	"cube/internal/lib/restic"
)

// watchedStore calls a function before each download of a pack.
type watchedStore struct {
	backup.Store
	onPack func()
}

func (s watchedStore) Open(ctx context.Context, name string, offset, length int64) (io.ReadCloser, int64, error) {
	if strings.Contains(name, "/data/") {
		s.onPack()
	}
	return s.Store.Open(ctx, name, offset, length)
}

func TestDownloadMakesRequestsForPacksAndNotForFiles(t *testing.T) {
	t.Parallel()
	const backups, files = 3, 900
	m := &manifest{repository: repository{testRun(t).store, "default/data/first"}}
	volume, want := t.TempDir(), map[string]string{}
	_, err := m.repository.serve(t.Context(), backup.FullAccess, func(ctx context.Context, h http.Handler) error {
		r := restic.Repository{Handler: h, Password: m.repository.password()}
		succeeds(t, r.Init(ctx))
		for first := range backups { // Neighboring files end up in different packs.
			for i := first; i < files; i += backups {
				name := fmt.Sprintf("%d/%03d", i/30, i)
				want[name] = rand.Text()
				succeeds(t, os.MkdirAll(filepath.Join(volume, filepath.Dir(name)), 0o700))
				succeeds(t, os.WriteFile(filepath.Join(volume, name), []byte(want[name]), 0o600))
			}
			sum, err := r.BackUp(ctx, restic.Source{Dir: volume}, func(ctx context.Context, b *restic.Backup) error {
				return b.Run(ctx, restic.Pass{Progress: func(_, _ int64) {}})
			})
			succeeds(t, err)
			m.ID = sum.Snapshot
		}
		return nil
	})
	succeeds(t, err)
	packs := len(strings.Fields(filesOf(t, m, "data")))

	var requests atomic.Int64
	m.repository.tempDir = filepath.Join(t.TempDir(), "restic")
	m.repository.Store = watchedStore{m.repository.Store, func() {
		requests.Add(1)
		if used, err := os.ReadDir(m.repository.tempDir); len(used) != 1 {
			t.Errorf("restic doesn't use the data directory: got %v, %v", used, err)
		}
	}}
	var archive bytes.Buffer
	succeeds(t, m.dump(t.Context(), "/", func(context.Context) io.Writer { return &archive }))
	if requests.Load() > int64(2*packs) {
		t.Errorf("got %d requests for %d packs", requests.Load(), packs)
	}
	for r := tar.NewReader(&archive); len(want) > 0; {
		header, err := r.Next()
		succeeds(t, err)
		content, err := io.ReadAll(r)
		succeeds(t, err)
		equal(t, header.Name, string(content), want[header.Name])
		delete(want, header.Name)
	}
}
