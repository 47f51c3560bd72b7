//go:build integration

package lease

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cube/internal/test/waittest"
)

func docker(t *testing.T, args ...string) string {
	t.Helper()
	out, err := exec.Command("docker", args...).CombinedOutput()
	if err != nil {
		t.Fatalf("docker %q: %v: %s", args, err, out)
	}
	return strings.TrimSpace(string(out))
}

func TestFreezeOfRealContainers(t *testing.T) {
	root := filepath.Join(t.TempDir(), "the volumes")
	if err := errors.Join(os.MkdirAll(root+"/data/sub", 0o777), os.Mkdir(root+"/data2", 0o777)); err != nil {
		t.Fatal(err)
	}
	run := func(mount, script string) string {
		id := docker(t, "run", "-d", "--network", "none", "-v", root+mount, "--entrypoint", "sh", "cube/postgres:18",
			"-c", script)
		t.Cleanup(func() { docker(t, "rm", "-f", "-v", id) })
		return id
	}
	const writeInChild = "(while :; do echo >>/v/rows; sleep 0.01; done) & wait"
	writer, reader := run("/data/sub:/v", writeInChild), run("/data:/v:ro", "sleep 999")
	run("/data2:/v", writeInChild)
	size := func(volume string) int {
		rows, _ := os.ReadFile(root + volume + "/rows") // It may not exist yet.
		return len(rows)
	}
	awaitWrites := func(volume string) {
		t.Helper()
		before := size(volume)
		waittest.Eventually(t, "writes to "+volume, time.Minute, func() error {
			if size(volume) < before+10 {
				return errors.New("too few")
			}
			return nil
		})
	}
	awaitWrites("/data/sub")
	c := &containers{root: root, places: map[string][]place{}}
	if !c.Exist("data") || c.Exist("dat") {
		t.Fatal("it doesn't tell the volumes apart")
	}

	docker(t, "pause", writer) // as a backup does
	c.Freeze("data")
	frozen := size("/data/sub")
	docker(t, "unpause", writer)
	awaitWrites("/data2")
	if size("/data/sub") > frozen+1 { // One write may have been under way.
		t.Fatal("the end of a pause has ended the freeze")
	}
	c.Thaw("data")
	awaitWrites("/data/sub")

	c.Kill("data")
	docker(t, "wait", writer)
	if state := docker(t, "inspect", "-f", "{{.State.Status}}", reader); state != "running" {
		t.Errorf("the reader is %s", state)
	}
}
