package docker

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"syscall"
	"testing"

	"cube/client/driver"
)

func TestFingerprintWithoutEngine(t *testing.T) {
	t.Setenv("DOCKER_HOST", "unix://"+t.TempDir()+"/no.sock")
	d, err := New(Config{DataDir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	i := d.Fingerprint(t.Context())
	if i.Detected || i.Healthy || !strings.Contains(i.Reason, "Docker is not running at /") {
		t.Errorf("without an engine, Fingerprint returns %+v", i)
	}
	if _, _, err := d.Start(t.Context(), &driver.Config{Image: "x", Dir: t.TempDir()}, func(string) {}); err == nil {
		t.Error("a start without an engine succeeded")
	} else {
		t.Log(err)
	}
}

func TestUnreachable(t *testing.T) {
	const host = "unix:///var/run/docker.sock"
	for _, c := range []struct {
		err  error
		want string
	}{
		{fs.ErrPermission, "cannot connect to Docker at /var/run/docker.sock: permission denied. Add the user to " +
			"the docker group or run as root"},
		{errors.New("permission denied while trying to connect to the Docker daemon socket at " +
			"unix:///var/run/docker.sock"),
			"cannot connect to Docker at /var/run/docker.sock: permission denied. Add the user to the docker " +
				"group or run as root"},
		{errors.New("Cannot connect to the Docker daemon at unix:///var/run/docker.sock. " +
			"Is the docker daemon running?"),
			"Docker is not running at /var/run/docker.sock. Install and start it, or set DOCKER_HOST"},
		{fmt.Errorf("dial: %w", syscall.ECONNREFUSED),
			"cannot connect to Docker at /var/run/docker.sock: connection refused. Start the engine (systemctl " +
				"start docker)"},
		{context.DeadlineExceeded,
			"Docker at /var/run/docker.sock did not respond in time. Check the engine's log (journalctl -u docker)"},
	} {
		if got := unreachable(host, c.err); got != c.want {
			t.Errorf("%v is explained as %q, want %q", c.err, got, c.want)
		}
	}
}

func TestReason(t *testing.T) {
	for in, want := range map[string]string{
		"Error response from daemon: No such image: cube/nope:1\n": "No such image: cube/nope:1",
		"Error response from daemon: failed to create shim task: OCI runtime create failed: runc create failed: " +
			`unable to start container process: exec: "nope": executable file ` +
			"not found in $PATH: unknown": `"nope": executable file not found in $PATH`,
		"OCI runtime create failed: container_linux.go:380: starting container process caused: " +
			`exec: "/x": stat /x: no such file or directory: unknown`: `"/x": stat /x: no such file or directory`,
	} {
		if got := errorText(errors.New(in)); got != want {
			t.Errorf("%q becomes %q, want %q", in, got, want)
		}
	}
}
