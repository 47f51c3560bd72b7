package backup

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"cube/api"
)

func TestMissingDisk(t *testing.T) {
	ctx := t.Context()
	dir := filepath.Join(t.TempDir(), "backups")
	mount := func(disk string) { check(t, errors.Join(os.RemoveAll(dir), os.Symlink(disk, dir))) }
	servers := []string{t.TempDir(), t.TempDir()}
	restart := func(server string) Store { return withDataDir(NewDirectory(dir), server) }
	works := func() {
		t.Helper()
		for _, server := range servers {
			check(t, restart(server).Put(ctx, "v/a", nil))
		}
	}
	fails := func() {
		t.Helper()
		for _, server := range servers {
			s := restart(server)
			_, listing := s.Files(ctx, "v")
			_, reading := s.Size(ctx, "v/a")
			for _, err := range []error{listing, reading, s.Put(ctx, "v/a", nil), s.Delete(ctx, "v/a")} {
				wantError(t, err, "not mounted")
			}
		}
	}
	first, second := t.TempDir(), t.TempDir()
	mount(first)
	works()
	mount(second)
	fails()
	mount(first)
	works()

	mount(second)
	check(t, os.WriteFile(filepath.Join(dir, markerName), nil, 0o600))
	works()
	mount(first) // This is what unmounting reveals if the backups began without a disk.
	fails()
}

func TestDiskThatWasNeverMounted(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	check(t, err)
	s := withDataDir(NewDirectory(dir), t.TempDir()).(*directory)
	s.marker.fstab = filepath.Join(t.TempDir(), "fstab")
	s.marker.mounts = filepath.Join(t.TempDir(), "mounts")
	entry := "nas:/backups " + filepath.Dir(dir) + " nfs nofail 0 0\n"
	check(t, os.WriteFile(s.marker.fstab, []byte("#old "+dir+"\n/dev/sda1 / ext4\n"+entry), 0o600))
	wantError(t, s.Put(t.Context(), "v/a", nil), "not mounted")
	check(t, os.WriteFile(s.marker.mounts, []byte(entry), 0o600))
	check(t, s.Put(t.Context(), "v/a", nil))
}

func TestStoreKeepsAwayFromOtherFiles(t *testing.T) {
	agentDir, used, link := t.TempDir(), t.TempDir(), filepath.Join(t.TempDir(), "link")
	volume, service := filepath.Join(agentDir, "client"), &Service{dataDir: filepath.Join(agentDir, "server")}
	check(t, errors.Join(os.Mkdir(service.dataDir, 0o700), os.Mkdir(volume, 0o700), os.Symlink(volume, link),
		os.WriteFile(filepath.Join(volume, markerName), nil, 0o600),
		os.WriteFile(filepath.Join(used, "a"), nil, 0o600)))
	for dir, want := range map[string]string{volume: "data directory", link: "data directory", used: "other files"} {
		s := service.open(api.BackupStore{To: dir}).Store
		_, reading := s.Get(t.Context(), "a", 1)
		for _, err := range []error{reading, s.Put(t.Context(), "a", nil), s.Delete(t.Context(), "a")} {
			wantError(t, err, want)
		}
	}
}
