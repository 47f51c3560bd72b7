package volumestore

import (
	"os"
	"path/filepath"
	"testing"

	"cube/client/driver"
)

func TestUnmountedSharedDirectoryIsUnavailable(t *testing.T) {
	dir, records := resolve(t.TempDir()), t.TempDir()
	volumes, shared, err := Static([]Block{{Name: "nfs", Path: dir, Shared: true}})
	noError(t, err)
	if len(volumes) > 0 {
		t.Errorf("got the volumes %+v", volumes)
	}
	noError(t, os.WriteFile(filepath.Join(dir, "rows"), nil, 0o600))
	g := NewGuard(nil, nil, "")
	g.fstab = filepath.Join(t.TempDir(), "fstab")
	g.SetShared(shared)
	for file, text := range map[string]string{filepath.Join(records, "nfs"): dir, g.fstab: "nas:/ " + dir + " nfs"} {
		_, err := g.FindShared(records)
		noError(t, err, os.WriteFile(file, []byte(text), 0o600))
		found, err := g.FindShared(records)
		wantError(t, err, "not mounted")
		if !found[0].Unavailable {
			t.Errorf("the node offers %+v", found)
		}
		noError(t, os.Remove(file))
	}
}

func TestSharedDirectoryThatWasNeverMounted(t *testing.T) {
	empty, filled := resolve(t.TempDir()), resolve(t.TempDir())
	noError(t, os.WriteFile(filepath.Join(filled, "rows"), nil, 0o600))
	for name, c := range map[string]struct {
		dir, mountPoint, fsType, recorded string
		want                              bool
	}{
		"forgotten mount":           {dir: empty, mountPoint: "/", want: true},
		"record of an earlier path": {dir: empty, mountPoint: "/", recorded: filled, want: true},
		"new network file system":   {dir: empty, mountPoint: empty},
		"second disk":               {dir: empty, mountPoint: filepath.Dir(empty), fsType: "xfs", want: true},
		"subdirectory of a mount":   {dir: empty, mountPoint: filepath.Dir(empty), fsType: "fuse.glusterfs"},
		"file server":               {dir: filled, mountPoint: "/"},
		"emptied on a file server":  {dir: empty, mountPoint: "/", recorded: "/"},
	} {
		record := filepath.Join(t.TempDir(), "nfs")
		if c.recorded != "" {
			noError(t, os.WriteFile(record, []byte(c.recorded), 0o600))
		}
		h := &host{mounts: []hostMount{{point: c.mountPoint, fsType: c.fsType}}}
		if got := h.neverMounted(c.dir, record); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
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
