//go:build integration

package e2e

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"cube/internal/lib/ociarchive/archivetest"
	"cube/internal/test/hello/helloimage"
)

// meteredLink relays connections to an agent's socket and counts the bytes that are sent to the agent.
type meteredLink struct {
	address string
	sent    atomic.Int64
	cutAt   atomic.Int64 // if not 0, one connection is cut when sent reaches this value
}

func newMeteredLink(t *testing.T, target string) *meteredLink {
	path := filepath.Join(t.TempDir(), "link")
	listener, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	l := &meteredLink{address: "unix://" + path}
	var relays sync.WaitGroup
	t.Cleanup(func() { listener.Close(); relays.Wait() })
	relays.Go(func() {
		for in, err := listener.Accept(); err == nil; in, err = listener.Accept() {
			out, err := net.Dial("unix", strings.TrimPrefix(target, "unix://"))
			if err != nil {
				in.Close()
				continue
			}
			relays.Go(func() { io.Copy(in, out); in.Close() })
			relays.Go(func() { io.Copy(out, io.TeeReader(in, l)); out.Close() })
		}
	})
	return l
}

func (l *meteredLink) Write(p []byte) (int, error) {
	sent := l.sent.Add(int64(len(p)))
	if at := l.cutAt.Load(); at != 0 && sent >= at && l.cutAt.CompareAndSwap(at, 0) {
		return 0, errors.New("cut")
	}
	return len(p), nil
}

// TestBuildChecksPlatform builds on a base image that only exists for another architecture. Depending on the builder,
// either Docker or Cube refuses.
func TestBuildChecksPlatform(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f, dockerfile := newAlone(t, "127.0.231.3"), write(t, "Dockerfile", "FROM "+helloimage.Tag+"\n")
	t.Cleanup(func() { removeTags(t, "cube-build/mismatch") })
	file := write(t, "web.hcl", fmt.Sprintf("task \"mismatch\" {\nbuild {\nplatform = \"linux/s390x\"\n"+
		"dockerfile = %q\n}\n}", dockerfile))
	out := f.says(1, "s390x", "run", "-allow-read", dockerfile, file)
	if !strings.Contains(out, "Error building") {
		t.Errorf("the build must fail:\n%s", out)
	}
	f.says(1, "not found", "task", "status", "mismatch")
}

func TestEqualBuildBlocksBuildOnce(t *testing.T) {
	t.Parallel()
	m := newComposeMachine(t)
	m.host.sh(t, `cd %s; mkdir shop; printf 'FROM cube/hello:1\nARG A\nENV A=$A\n' >shop/Dockerfile`, m.projects)
	out := m.run("shop", "  a: {build: ., command: '-listen :80'}\n  b: {build: ., command: '-listen :80'}\n"+
		"  c: {build: {context: ., args: {A: other}}, command: '-listen :80'}\n",
		`Building "shop" for shop/a, shop/b`, `Building "shop/c"`, "4 of 4 instances healthy")
	if strings.Count(out, `Building "`) != 2 {
		t.Errorf("the same image was built twice:\n%s", out)
	}
}

func removeTags(t *testing.T, repository string) {
	for tag := range strings.FieldsSeq(docker(t, "images", "--format={{.Repository}}:{{.Tag}}", repository)) {
		docker(t, "rmi", tag)
	}
}

// TestInterruptImageExport presses Ctrl-C while the engine has the temporary tag.
func TestInterruptImageExport(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.231.4")
	content := make([]byte, 40<<20)
	rand.Read(content)
	archive := archivetest.New(t, string(content)).Archive(t, "cube-slow:1")
	docker(t, "load", "-i", write(t, "image.tar", string(archive)))
	t.Cleanup(func() { removeTags(t, "cube-slow") })
	cmd, out := exec.CommandContext(t.Context(), binary, "image", "push", "cube-slow:1"), &lockedBuffer{}
	cmd.Env, cmd.Stderr = append(os.Environ(), "CUBE_ADDR="+f.up().Address()), out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	awaitText(t, "the output", "exporting 1 of 1 layer", out.String)
	if err := errors.Join(cmd.Process.Signal(os.Interrupt), cmd.Wait()); err == nil {
		t.Errorf("the command has succeeded:\n%s", out)
	}
	images := docker(t, "images")
	if strings.Contains(images, "cube-export") || !strings.Contains(images, "cube-slow") {
		t.Errorf("the engine must only keep the original tag:\n%s", images)
	}
}
