package docker

import (
	"os"
	"path/filepath"
	"testing"
)

func TestMountPoints(t *testing.T) {
	image := map[string]string{"/data": "/dev", "/a/up": "../proc/sys", "/root": "/", "/loop": "loop",
		"/var/run": "../run", "/run/shm": "/dev/shm", "/hop": "/vol/planted/../x", "/vol/link": "/srv",
		"/back": "/dev/shm/..", "/magic": "/proc/self/../../srv"}
	volume := t.TempDir()
	if err := os.Symlink("/dev/pts", filepath.Join(volume, "planted")); err != nil {
		t.Fatal(err)
	}
	for destination, allowed := range map[string]bool{
		"/srv": true, "/var/run/app": true, "/var/run/shm": true, "/vol/nested": true, "/devices": true,
		"/dev": false, "/data": false, "/data/null": false, "/a/up": false, "/root": false, "/root/sys": false,
		"/loop": false, "/hop": false, "/vol/planted": false, "/vol/link": false, "/back": false, "/magic": false,
	} {
		err := checkMountPoints(map[string]string{"/vol": volume, destination: ""},
			func(path string) (string, error) { return image[path], nil })
		if (err == nil) != allowed {
			t.Errorf("%s: %v", destination, err)
		}
	}
}
