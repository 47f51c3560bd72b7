//go:build integration

package backup

import (
	"bytes"
	"context"
	"math/rand/v2"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

func TestResticOutlastsAStumblingStore(t *testing.T) {
	t.Parallel()
	const seed = 1
	handler, failures := stumblingBucket(seed)
	server := httptest.NewServer(handler)
	defer server.Close()
	store := newS3(withKeys(server.URL + "/acme"))
	restic := func(access Access, args ...string) {
		t.Helper()
		h := RepositoryHandler(store, "volumes/db", access)
		relay := httptest.NewServer(h)
		defer relay.Close()
		check(t, h.Run(t.Context(), func(ctx context.Context) error {
			cmd := exec.CommandContext(ctx, "restic", append(args, "--no-cache", "--no-lock")...)
			cmd.Env = []string{"RESTIC_REPOSITORY=rest:" + relay.URL, "RESTIC_PASSWORD=test"}
			cmd.Stderr = t.Output()
			if err := cmd.Run(); err != nil || access != AppendOnly {
				return err
			}
			return h.Accept(ctx, h.Stored("snapshots")[0])
		}))
	}
	content := make([]byte, 20<<20) // two packs
	rand.NewChaCha8([32]byte{seed}).Read(content)
	file, target := writeTemp(t, string(content)), t.TempDir()
	restic(FullAccess, "init")
	restic(AppendOnly, "backup", file)
	restic(ReadOnly, "restore", "latest", "--target", target)
	restored, err := os.ReadFile(filepath.Join(target, file))
	check(t, err)
	if !bytes.Equal(restored, content) || failures.Load() < 10 {
		t.Errorf("restored %d bytes after %d failures", len(restored), failures.Load())
	}
}
