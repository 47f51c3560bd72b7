//go:build integration && long

package e2e

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cube/internal/lib/ociarchive/archivetest"
	"cube/internal/test/tier"
)

// TestShipCode builds images with this machine's engine and runs them on a machine that has its own engine and no
// network, so each layer has to pass through the cluster's store.
func TestShipCode(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	assets := tier.Size[int64](48<<20, 200<<20)
	node := bootMachine(t, "vm")
	awaitText(t, "Docker's log", "API listen on", node.startDocker(t).String)
	config := write(t, "agent.hcl", fmt.Sprintf("server {\nimage_store_size = \"%dMiB\"\n}\n"+
		"client {\nimage_gc { interval = \"1s\" }\n}", assets>>20+32))
	agent := newSoloAgent(t, node, "127.0.0.1", "-config", config).boot()
	link := newMeteredLink(t, node.apiAddress())
	cube := func(stdin []byte, code int, want string, args ...string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), binary, args...)
		cmd.Env, cmd.Stdin = append(os.Environ(), "CUBE_ADDR="+link.address), bytes.NewReader(stdin)
		out, _ := cmd.CombinedOutput() // the exit code is checked instead
		if cmd.ProcessState.ExitCode() != code || !bytes.Contains(out, []byte(want)) {
			t.Fatalf("cube %v: %v, want exit code %d and %q in:\n%s", args, cmd.ProcessState, code, want, out)
		}
		return string(out)
	}

	dir, task := t.TempDir(), "ship-"+strings.ToLower(rand.Text()[:8])
	put := func(name, content string) string {
		t.Helper()
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
		return filepath.Join(dir, name)
	}
	file := put("web.hcl", fmt.Sprintf(`task %q {
		build {
			target = "app"
			args   = { DIR = "/src" }
		}
		args = ["-listen", "none"]
		update { min_healthy_time = "0s" }
	}`, task))
	cube(nil, 1, "web.hcl:2:3: file not found", "run", file)
	copyHello(t, dir)
	random := make([]byte, assets)
	rand.Read(random)
	put("assets", string(random))
	put("ignored.txt", "x")
	put(".dockerignore", "ignored.txt\n")
	put("Dockerfile", "FROM scratch AS app\nCOPY hello assets /\nENTRYPOINT [\"/hello\"]\nARG DIR\nCOPY *.txt $DIR/\n"+
		"FROM scratch\nCOPY missing /\n")
	var built []string
	forget := func() {
		for _, id := range built {
			_ = exec.Command("docker", "rmi", "-f", id).Run() // It may be gone already.
		}
	}
	t.Cleanup(forget)
	change := func(line string, code int, want string, args ...string) time.Duration {
		t.Helper()
		defer func() { built = append(built, strings.Fields(docker(t, "images", "-q", "cube-build/"+task))...) }()
		put("app.txt", line)
		began := time.Now()
		if out := cube(nil, code, want, args...); strings.Contains(out, "exporting the whole image") {
			t.Errorf("the engine did not push the image:\n%s", out)
		}
		return time.Since(began)
	}
	wantRunning := func(line string) {
		t.Helper()
		awaitText(t, "the container", "["+line+"]", func() string {
			out, _ := node.try(`docker cp $(docker ps -q):/src - | tar -xO`) // fails while there are two containers
			return "[" + out + "]"
		})
	}

	change("one", 1, "To apply exactly this plan", "task", "plan", file)
	if sent := link.sent.Swap(0); sent > 10<<10 {
		t.Errorf("the plan sent %d bytes", sent)
	}
	link.cutAt.Store(assets * 6 / 10)
	change("one", 0, "retrying: ", "run", file)
	wantRunning("one")
	if sent := link.sent.Swap(0); sent > assets*3/2 {
		t.Errorf("the upload started over: %d bytes were sent", sent)
	}

	took := change("two", 0, "sent ", "run", "-verbose", file)
	t.Logf("a changed line was running after %s (the goal is 5s), and %d bytes were sent for an image of %d MiB",
		took.Round(time.Millisecond), link.sent.Load(), assets>>20)
	wantRunning("two")
	if sent := link.sent.Load(); sent > assets/100 {
		t.Errorf("a changed line sent %d bytes", sent)
	}
	agent.logs("layers=2 reused=1")
	if left := docker(t, "images", "--digests"); strings.Contains(left, "cube-export") {
		t.Errorf("a temporary tag was left behind:\n%s", left)
	}
	change("two", 0, "", "task", "plan", file)

	// Neither engine has the first version anymore.
	forget()
	cube(nil, 0, "", "task", "stop", task)
	awaitText(t, "the node's images", "[]", func() string {
		out, _ := node.try(`docker rmi $(docker images -q) >/dev/null 2>&1; docker images -q`)
		return "[" + out + "]"
	})
	cube(nil, 0, "", "task", "revert", task, "1")
	wantRunning("one")

	files := node.sh(t, "ls %s/server/images/*", agent.dir)
	foreign := archivetest.NewFor(t, "s390x", "x").Archive(t, "ghcr.io/acme/foreign:1")
	for want, archive := range map[string][]byte{
		"the archive is incomplete": foreign[:1700],
		"the image store is full":   archivetest.New(t, string(random)).Archive(t, "large:1"),
	} {
		if out := cube(archive, 1, want, "image", "push", "-"); strings.Count(out, "\n") != 1 {
			t.Errorf("the error takes more than one line:\n%s", out)
		}
	}
	cube(nil, 1, "has no such image: build or pull it first", "image", "push", task)
	// The names are checked before the engine is asked for the image.
	cube(nil, 1, "has no name: use -name", "image", "push", "0123456789ab")
	cube(nil, 1, "must not contain a digest", "image", "push", "-name", "web@sha256:"+strings.Repeat("0", 64), task)
	if now := node.sh(t, "ls %s/server/images/*", agent.dir); now != files {
		t.Errorf("rejected pushes have changed the store from\n%s\nto\n%s", files, now)
	}
	cube(foreign, 0, `image = "cube.internal/acme/foreign:1"`, "image", "push", "-")
	cube([]byte(`task "x" { image = "cube.internal/acme/foreign:1" }`), 1, "no node has that architecture", "run", "-")
	cube(nil, 0, "Deleted", "image", "delete", "acme/foreign:1")

	cube(nil, 0, "", "task", "stop", "-purge", task)
	awaitText(t, "the node's images", "[]", func() string { return "[" + node.sh(t, "docker images -q") + "]" })
}
