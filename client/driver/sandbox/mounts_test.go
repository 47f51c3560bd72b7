package sandbox

import (
	"errors"
	"os"
	"testing"

	"cube/client/driver"
)

func TestSandboxDestinations(t *testing.T) {
	root, volume := t.TempDir(), t.TempDir()
	if err := errors.Join(os.Symlink("/proc", volume+"/link"), os.Symlink("usr/bin", root+"/bin")); err != nil {
		t.Fatal(err)
	}
	for destination, allowed := range map[string]bool{
		"/etc/nginx/nginx.conf": true, "/data/sub": true, "/tmp": true, "/device": true, HomeDir: true,
		"/": false, "/dev": false, "/a/../proc/sys": false, "/.cube": false, "/data/link/sys": false, "/bin/x": false,
		"/usr/missing": false,
	} {
		own := append(kernelMounts(64), bind("cube", initPath), bind(t.TempDir(), "/usr", "ro"))
		_, err := withVolumes(root, own,
			[]driver.Volume{{Path: t.TempDir(), Destination: destination}, {Path: volume, Destination: "/data"}})
		if (err == nil) != allowed {
			t.Errorf("%s: got %v, want allowed to be %v", destination, err, allowed)
		}
	}
}
