//go:build integration

package e2e

import (
	"fmt"
	"os"
	"testing"
	"time"

	"cube/internal/lib/ociarchive/archivetest"
	"cube/internal/test/waittest"
)

// TestImageGCOnAFullDisk runs two jobs on an engine whose disk is 90% full. Cube has loaded one of the images, and a
// person has loaded the other one.
func TestImageGCOnAFullDisk(t *testing.T) {
	t.Parallel()
	// If the disk has room, an image is kept for at least this long after its job has been purged.
	const interval = 40 * time.Second
	node := bootMachine(t, "vm")
	node.sh(t, "mkdir /run/docker-data; mount -t tmpfs -o size=300m none /run/docker-data")
	awaitText(t, "Docker's log", "API listen on", node.startDocker(t).String)
	newSoloAgent(t, node, "127.0.0.1", "-config", write(t, "agent.hcl",
		fmt.Sprintf("client {\nimage_gc { interval = %q }\n}", interval))).boot()
	cube := func(args ...string) {
		t.Helper()
		if code, out := run(t, node.apiAddress(), args...); code != 0 {
			t.Fatalf("cube %v: exit code %d:\n%s", args, code, out)
		}
	}
	program, err := os.ReadFile(helloBinary)
	if err != nil {
		t.Fatal(err)
	}
	archive := func(name string) []byte { return archivetest.New(t, string(program), name).Archive(t, name) }
	node.sh(t, "docker load -i %s", write(t, "manual.tar", string(archive("manual:1"))))
	if code, out := pushArchive(t, node.apiAddress(), fromBytes(archive("pushed:1"))); code != 0 {
		t.Fatalf("exit code %d:\n%s", code, out)
	}
	const task = "task %q {\nimage = %q\ncommand = \"/file0\"\nargs = [\"-listen\", \"none\"]\n" +
		"update { min_healthy_time = \"0s\" }\n}\n"
	cube("task", "run", write(t, "manual.hcl", fmt.Sprintf(task, "manual", "manual:1")))
	cube("task", "run", write(t, "pushed.hcl", fmt.Sprintf(task, "pushed", "cube.internal/pushed:1")))
	node.sh(t, "cd /run/docker-data; used=$(df -m --output=used . | tail -1); fallocate -l $((270-used))M fill")
	images := func() string { return node.sh(t, "docker images --format {{.Repository}}") }
	if got := images(); got == "manual" {
		t.Fatalf("an image that is in use is missing: the engine only has %q", got)
	}

	cube("task", "stop", "-purge", "manual")
	cube("task", "stop", "-purge", "pushed")
	waittest.Eventually(t, "only Cube's image is removed", interval*3/4, func() error {
		if got := images(); got != "manual" {
			return fmt.Errorf("the engine has %q", got)
		}
		return nil
	})
}
