package volumestore

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"cube/api"
	"cube/client/driver"
)

func TestAttackHostPaths(t *testing.T) {
	dir := resolve(t.TempDir())
	t.Setenv("DOCKER_HOST", "unix://"+dir+"/engine/socket")
	for _, name := range []string{"lib/cube/alloc", "lib/cubes", "run/cube-7/x", "run/other", "engine/socket",
		"rw/in"} {
		if err := os.MkdirAll(filepath.Join(dir, name), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	for link, target := range map[string]string{"to-lib": "lib", "to-etc": "/etc", "to-root": "/", "to-rw": "rw/in",
		"to-socket": "engine/socket", "via-rw": "rw/out", "rw/out": "../run/other"} {
		if err := os.Symlink(target, filepath.Join(dir, link)); err != nil {
			t.Fatal(err)
		}
	}
	g := NewGuard([]string{dir + "/to-lib/cube", dir + "/run/cube-*"},
		[]api.NodeVolume{{Name: "rw", Path: dir + "/rw"}}, dir+"/history")
	for want, paths := range map[string][]string{
		"<nil>": {"lib/cubes", "to-lib/cubes", "run/other", "rw", "engine/socket", "/etc", "/proc", "/sys/fs"},
		"Cube's own files": {".", "lib", "lib/cube", "lib/cube/alloc", "to-lib", "to-root", "run", "run/cube-7/x",
			"/proc/self/root"},
		"use that exact path": {"to-etc", "to-root/proc", "to-socket", "engine"},
		"inside volume rw":    {"rw/in", "to-rw", "rw/out", "via-rw"},
	} {
		for _, path := range paths {
			if !filepath.IsAbs(path) {
				path = filepath.Join(dir, path)
			}
			if _, err := g.Mounts(driver.Volume{Path: path}); !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("%s: got %v, want %s", path, err, want)
			}
		}
	}
}

func TestBindMountAliases(t *testing.T) {
	h := host{mounts: []hostMount{{"8:1", "/", "/", "ext4"}, {"8:2", "/", "/disk", "ext4"},
		{"8:2", "/cube", "/var/lib/cube", "ext4"},
		{"8:2", "/cube/server/snapshots", "/backup", "ext4"}, {"8:2", "/www", "/srv", "ext4"}}}
	want := []string{"/var/lib/cube/server", "/disk/cube/server", "/backup"}
	if got := h.aliases(want[0]); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestRootVolumeOmitsPrivateDirectories(t *testing.T) {
	mounts, err := NewGuard([]string{"/usr/share"}, nil, "").Mounts(driver.Volume{Path: "/", Destination: "/host"})
	if !slices.Contains(mounts, driver.Volume{Path: "/usr/bin", Destination: "/host/usr/bin", NonRecursive: true}) {
		t.Errorf("/usr/bin is missing from %v, %v", mounts, err)
	}
	for _, m := range mounts {
		if dir := exposed(m.Path, []string{"/usr/share", "/run", "/proc", "/tmp"}); dir != "" {
			t.Errorf("%s exposes %s", m.Path, dir)
		}
	}
}

func TestSystemPathsDefaultToReadOnly(t *testing.T) {
	for _, path := range []string{"/", "/etc", "/proc", "/sys/fs/cgroup", "/var/run/docker.sock"} {
		v, _, err := Static([]Block{{Name: "a", Path: path}, {Name: "b", Path: path, ReadOnly: new(bool)}})
		if err != nil || !v[0].ReadOnly || v[1].ReadOnly {
			t.Errorf("%s: %+v, %v", path, v, err)
		}
	}
}

func TestTmpVolumeOnlyWithoutAgentFiles(t *testing.T) {
	sockets, err := os.MkdirTemp("/tmp", "sockets-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(sockets)
	g := NewGuard(nil, []api.NodeVolume{{Name: "tmp", Path: "/tmp"}}, "")
	h := &host{private: []string{sockets + "*"}}
	if err := g.check(h, "/tmp"); err != nil {
		t.Error(err)
	}
	if g.check(h, sockets) == nil || g.check(h, "/tmp/nested") == nil {
		t.Error("allowed the socket directory, or a path that tasks could redirect")
	}
	if err := os.WriteFile(filepath.Join(sockets, "agent.sock"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if g.check(h, "/tmp") == nil {
		t.Error("allowed /tmp although it contains a socket")
	}
}

func TestDevVolumeRequiresSeparateShm(t *testing.T) {
	g, h := NewGuard(nil, nil, ""), &host{private: []string{"/dev/shm/files-*"}, mounts: []hostMount{{point: "/dev"}}}
	if g.check(h, "/dev") == nil {
		t.Error("allowed /dev although the secret files are part of it")
	}
	h.mounts = append(h.mounts, hostMount{point: "/dev/shm"})
	if err := g.check(h, "/dev"); err != nil || g.check(h, "/dev/shm") == nil {
		t.Errorf("want /dev without /dev/shm, got %v", err)
	}
}

func TestRunVolumeOmitsSockets(t *testing.T) {
	mounts, err := NewGuard([]string{"/run/cube", "/run/cube-files-*"}, nil, "").Mounts(driver.Volume{Path: "/var/run"})
	if err != nil || len(mounts) == 0 {
		t.Fatalf("got %v, %v", mounts, err)
	}
	for _, m := range mounts {
		if dir := exposed(m.Path, append(engineSockets(), "/run/cube", "/run/cube-files-*")); dir != "" {
			t.Errorf("%s exposes %s", m.Path, dir)
		}
	}
}

func TestAttackFormerlyWritableVolume(t *testing.T) {
	dir := resolve(t.TempDir())
	outer, inner, planted := dir+"/data", dir+"/data/inner", dir+"/data/planted"
	if err := errors.Join(os.MkdirAll(inner, 0o700), os.Symlink(t.TempDir(), planted)); err != nil {
		t.Fatal(err)
	}
	for name, changed := range map[string][]api.NodeVolume{
		"removed":   nil,
		"read-only": {{Name: "data", Path: outer, ReadOnly: true}},
		"moved":     {{Name: "data", Path: inner}},
	} {
		t.Run(name, func(t *testing.T) {
			history, static := t.TempDir()+"/history", []api.NodeVolume{{Name: "data", Path: outer}}
			g := NewGuard(nil, static, history)
			mount := func(path, want string) {
				t.Helper()
				_, err := g.Mounts(driver.Volume{Source: "data", Path: path})
				if !strings.Contains(fmt.Sprint(err), want) {
					t.Errorf("%s: got %v, want %s", path, err, want)
				}
			}
			release := func(inUse bool) {
				if err := g.Release(func(volume string) bool { return inUse && volume == "data" }); err != nil {
					t.Fatal(err)
				}
			}
			mount(outer, "<nil>")
			New(t.TempDir(), static, g).SetStatic(changed)
			release(true)
			mount(inner, "stop the tasks that write to volume data")
			g = NewGuard(nil, changed, history)
			mount(inner, "stop the tasks that write to volume data")

			release(false)
			g = NewGuard(nil, changed, history)
			mount(inner, "<nil>")
			mount(planted, "use a path without symlinks")

			if err := os.WriteFile(history, []byte("[{"), 0o600); err != nil {
				t.Fatal(err)
			}
			g = NewGuard(nil, changed, history)
			mount(inner, "failed to read "+history)
		})
	}
}
