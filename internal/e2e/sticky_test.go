//go:build integration

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"cube/internal/waittest"
)

// TestStickyDisk checks that a sticky ephemeral disk survives restarts and replacements of its instance. Without
// sticky, a new instance must start with an empty disk.
func TestStickyDisk(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.9.21")
	file := func(open, sticky string) string {
		t.Helper()
		return write(t, "cache.hcl", fmt.Sprintf(`task "cache" {
  image = "cube/hello:1"
  args  = ["-listen", "none", "-show", "-open", %q]
  ephemeral_disk {
    sticky = %s
  }
  update {
    min_healthy_time = "0s"
  }
}
`, open, sticky))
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
	f.does("task", "run", file("/etc/hostname", "true"))
	writes(`"CUBE_ALLOC_DIR":"/alloc"`)
	dirs := own()
	if len(dirs) != 1 {
		t.Fatalf("directories: %v", dirs)
	}
	if err := os.WriteFile(filepath.Join(dirs[0], "mark"), []byte("kept\n"), 0o666); err != nil {
		t.Fatal(err)
	}
	f.does("task", "run", file("/alloc/mark", "true"))
	writes("opened /alloc/mark")
	if after := own(); len(after) != 1 || after[0] == dirs[0] {
		t.Errorf("the directory should be handed over, but it changed from %v to %v", dirs, after)
	}
	f.does("task", "stop", "cache")
	// Wait until the new instance runs, because task logs shows the stopped one until then.
	f.does("task", "run", file("/alloc/mark", "true"))
	writes("opened /alloc/mark")

	f.does("task", "run", "-detach", "-accept-loss", "cache", file("/alloc/./mark", "false"))
	writes("no such file or directory")
}

// TestStickyDiskMoves checks that sticky data moves to another node and back when nodes are drained. If the node with
// the data is lost, the instance only starts empty with consent, and the timeline must say so.
func TestStickyDiskMoves(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.9.31")
	file := write(t, "cache.hcl", `task "cache" {
  image = "cube/hello:1"
  args  = ["-listen", "none", "-open", "/alloc/mark"]
  ephemeral_disk {
    sticky = true
  }
  update {
    min_healthy_time = "0s"
  }
  resources {
    cpu    = 0.05
    memory = 32
  }
}
`)
	on := func(p *process, name string) string {
		t.Helper()
		dirs, err := filepath.Glob(filepath.Join(p.dir, "client", "alloc", "*", "data", name))
		if err != nil || len(dirs) != 1 {
			t.Fatalf("%s has %v, %v", p.name, dirs, err)
		}
		return dirs[0]
	}
	f.does("task", "run", "-detach", file) // the task fails until the file exists
	waittest.Eventually(f.t, "the instance has a directory", 150*time.Second, func() error {
		if all, _ := filepath.Glob(filepath.Join(f.servers[0].dir, "client", "alloc", "*", "data")); len(all) != 1 {
			return fmt.Errorf("directories: %v", all)
		}
		return nil
	})
	data := on(f.servers[0], "")
	if err := os.WriteFile(filepath.Join(data, "mark"), []byte("of n1\n"), 0o666); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(data, "bulk"), make([]byte, 24<<20), 0o666); err != nil {
		t.Fatal(err)
	}
	second := f.join("n2", "127.0.9.32")

	f.does("node", "drain", "-message", "new disks", "n1")
	if info, err := os.Stat(on(second, "bulk")); err != nil || info.Size() != 24<<20 {
		t.Errorf("the second node has %v, %v after the drain", info, err)
	}
	if b, err := os.ReadFile(on(second, "mark")); string(b) != "of n1\n" || err != nil {
		t.Errorf("the second node has %q, %v", b, err)
	}
	f.comesToSay(generous, "opened /alloc/mark", "task", "logs", "cache")
	f.comesToSay(generous, "data fetched from node n1: 24 MiB in ", "task", "timeline", "cache")
	waittest.Eventually(f.t, "the first node has deleted its copy", generous, func() error {
		if left, _ := filepath.Glob(filepath.Join(f.servers[0].dir, "client", "alloc", "*", "data")); len(left) > 0 {
			return fmt.Errorf("leftover files: %v", left)
		}
		return nil
	})

	if err := os.WriteFile(on(second, "mark"), []byte("of n2\n"), 0o666); err != nil {
		t.Fatal(err)
	}
	f.does("node", "eligibility", "-enable", "n1")
	f.does("node", "drain", "n2")
	if b, err := os.ReadFile(on(f.servers[0], "mark")); string(b) != "of n2\n" || err != nil {
		t.Errorf("the first node has %q, %v", b, err)
	}

	f.does("node", "eligibility", "-enable", "n2")
	f.does("node", "drain", "n1")
	f.does("node", "eligibility", "-enable", "n1")
	second.end(t, syscall.SIGKILL)
	f.comesToSay(generous, "node n2 is down; to start empty, run", "task", "status", "cache")
	f.does("task", "restart", "-detach", "-accept-loss", "cache", "cache")
	f.comesToSay(generous, "starting with an empty sticky disk", "task", "timeline", "cache")
}
