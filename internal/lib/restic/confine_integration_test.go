//go:build integration

package restic

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"
)

// This test needs root.
func TestLinksLeadNowhere(t *testing.T) {
	volume, host := t.TempDir(), t.TempDir()
	if err := errors.Join(os.Symlink(host, volume+"/absolute"), os.Symlink("../../../.."+host, volume+"/relative"),
		os.WriteFile(host+"/file", []byte("x"), 0o600), os.WriteFile(volume+"/file", []byte("x"), 0o600)); err != nil {
		t.Fatal(err)
	}
	err := Repository{}.open(t.Context(), &directory{path: volume}, func(ctx context.Context, s *session) error {
		for file, visible := range map[string]bool{"file": true, "absolute/file": false, "relative/file": false} {
			err := s.run(ctx, command{args: []string{"snapshots", "--repo=none", "--password-file=" + file}})
			if err == nil || strings.Contains(err.Error(), "/file does not exist") == visible {
				t.Errorf("reading %s: %v", file, err)
			}
		}
		if s.run(ctx, command{args: []string{"generate", "--bash-completion=new"}}) == nil {
			t.Error("restic can write to a volume that it backs up")
		}
		return nil
	})
	if _, hidden := os.Stat(confinedRoot + "/restic"); err != nil || hidden == nil {
		t.Errorf("got %v; the mounts are private: %v", err, hidden != nil)
	}
}
