//go:build integration

package e2e

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"testing/fstest"

	"cube/internal/test/hello/helloimage"
)

// TestAttackHostileImage runs an image whose settings are designed to put its container beyond the agent's control.
func TestAttackHostileImage(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	const image = "cube/hostile:1"
	source := strings.TrimSpace(docker(t, "create", helloimage.Tag))
	t.Cleanup(func() { docker(t, "rm", source) })
	layer, err := exec.Command("docker", "export", source).Output()
	if err != nil {
		t.Fatal(err)
	}
	// Docker's own tools would reject the signal, so the archive is written by hand.
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	err = w.AddFS(fstest.MapFS{
		"layer.tar": {Data: layer},
		"manifest.json": {
			Data: []byte(`[{"Config":"config.json","RepoTags":["` + image + `"],"Layers":["layer.tar"]}]`)},
		"config.json": {Data: fmt.Appendf(nil, `{"os":"linux","architecture":%q,
			"config":{"Entrypoint":["/hello"],"StopSignal":"BOGUS","Labels":{"cube.part":"x"}},
			"rootfs":{"type":"layers","diff_ids":["sha256:%x"]}}`, runtime.GOARCH, sha256.Sum256(layer))},
	})
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	docker(t, "load", "-i", write(t, "image.tar", archive.String()))
	t.Cleanup(func() { _ = exec.Command("docker", "rmi", "-f", image).Run() })

	f := newAlone(t, "127.0.152.1")
	f.does("task", "run", "-detach", write(t, "web.hcl", fmt.Sprintf(`
job "web" {
  task "default-signal" { image = %[1]q }
  task "own-signal" {
    image       = %[1]q
    kill_signal = "SIGINT"
  }
}`, image)))
	f.agree("web", 2, generous)
	f.servers[0].end(t, syscall.SIGTERM)
	f.servers[0].restart(t, f, 1)
	f.does("task", "stop", "-detach", "web")
	f.agree("web", 0, generous)
}
