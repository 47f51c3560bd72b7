//go:build integration

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// TestEphemeralDisk checks that an ephemeral disk survives restarts of its instance, and that a new instance starts
// with an empty one.
func TestEphemeralDisk(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.9.21")
	file := func(open string) string {
		t.Helper()
		return write(t, "cache.hcl", fmt.Sprintf(`task "cache" {
  image = "cube/hello:1"
  args  = ["-listen", "none", "-show", "-open", %q]
  ephemeral_disk {}
  update {
    min_healthy_time = "0s"
  }
}
`, open))
	}
	// own returns the data directories on the node.
	own := func() (dirs []string) {
		all, err := filepath.Glob(filepath.Join(f.servers[0].dir, "client", "alloc", "*", "data"))
		if err != nil {
			t.Fatal(err)
		}
		return all
	}
	writes := func(want string) {
		t.Helper()
		f.comesToSay(150*time.Second, want, "task", "logs", "cache")
	}
	f.does("task", "run", "-detach", file("/alloc/mark")) // The task fails until the file exists.
	writes(`"CUBE_ALLOC_DIR":"/alloc"`)
	dirs := own()
	if len(dirs) != 1 {
		t.Fatalf("directories: %v", dirs)
	}
	if err := os.WriteFile(filepath.Join(dirs[0], "mark"), []byte("kept\n"), 0o666); err != nil {
		t.Fatal(err)
	}
	writes("opened /alloc/mark")

	f.does("task", "stop", "cache")
	f.does("task", "run", "-detach", file("/alloc/./mark"))
	writes("/alloc/./mark: no such file or directory")
}
