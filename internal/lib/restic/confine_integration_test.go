//go:build integration

package restic

import (
	"context"
	"os"
	"strings"
	"testing"
)

// This test needs root. It checks that links don't lead out of the volume, that a backup can't write to the volume, and
// that the host doesn't see restic's mounts.
func TestResticIsConfinedToVolume(t *testing.T) {
	volume, host := t.TempDir(), t.TempDir()
	for name, target := range map[string]string{"absolute": host, "relative": "../../../.." + host} {
		if err := os.Symlink(target, volume+"/"+name); err != nil {
			t.Fatal(err)
		}
	}
	for _, dir := range []string{host, volume} {
		if err := os.WriteFile(dir+"/file", []byte("x"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	err := Repository{}.open(t.Context(), &directory{path: volume}, func(ctx context.Context, s *session) error {
		for file, want := range map[string]bool{"file": true, "absolute/file": false, "relative/file": false} {
			// This command always fails, because there is no repository. The error shows whether restic found the file.
			err := s.run(ctx, command{args: []string{"snapshots", "--repo=none", "--password-file=" + file}})
			if err == nil {
				t.Errorf("%s: restic succeeded, want an error", file)
				continue
			}
			visible := !strings.Contains(err.Error(), "/file does not exist")
			if visible != want {
				t.Errorf("%s: visible = %t, want %t: %v", file, visible, want, err)
			}
		}
		// This command writes the file "new" in the volume.
		err := s.run(ctx, command{args: []string{"generate", "--bash-completion=new"}})
		if err == nil {
			t.Error("restic can write to a volume that it backs up")
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(confinedRoot + "/restic"); err == nil {
		t.Error("restic's mounts are visible on the host")
	}
}
