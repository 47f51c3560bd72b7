package volume

import (
	"os"
	"path/filepath"
	"testing"

	"cube/client/driver"
)

func TestUnmountedSharedDirectoryIsUnavailable(t *testing.T) {
	dir, records := resolve(t.TempDir()), t.TempDir()
	volumes, shared, err := Static([]Block{{Name: "nfs", Path: dir, Shared: true}})
	if noError(t, err); len(volumes) > 0 {
		t.Errorf("got the volumes %+v", volumes)
	}
	g := NewGuard(nil, nil, "")
	g.fstab = filepath.Join(t.TempDir(), "fstab")
	g.SetShared(shared)
	for file, text := range map[string]string{filepath.Join(records, "nfs"): dir, g.fstab: "nas:/ " + dir + " nfs"} {
		_, err := g.FindShared(records)
		noError(t, err, os.WriteFile(file, []byte(text), 0o600))
		found, err := g.FindShared(records)
		if wantError(t, err, "not mounted"); !found[0].Unavailable {
			t.Errorf("the node offers %+v", found)
		}
		noError(t, os.Remove(file))
	}
}

func TestSharedDirectoryIsGuardedLikeAHostVolume(t *testing.T) {
	dir, private := t.TempDir(), t.TempDir()
	_, shared, err := Static([]Block{{Name: "a", Path: dir, Shared: true}, {Name: "b", Path: private, Shared: true}})
	noError(t, err, os.Mkdir(dir+"/inner", 0o700))
	g := NewGuard([]string{private}, nil, "")
	g.SetShared(shared)
	_, err = g.FindShared(t.TempDir())
	wantError(t, err, "would expose Cube's own files")
	_, err = g.Mounts(driver.Volume{Path: dir + "/inner"})
	wantError(t, err, "could replace it with a symlink")
}
