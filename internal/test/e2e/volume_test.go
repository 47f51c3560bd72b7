//go:build integration

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cube/internal/test/waittest"
)

// TestVolumes configures two volumes on a node. Their data must be kept for later instances. A single-writer volume
// must allow only one writer, and a read-only volume must not be writable. A task without a matching volume must say
// why it is not placed.
func TestVolumes(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	root := t.TempDir()
	for _, dir := range []string{"data", "assets"} {
		if err := os.MkdirAll(filepath.Join(root, dir), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(root, dir, "mark"), []byte("kept\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	config := write(t, "agent.hcl", fmt.Sprintf(`client {
  volume "data" {
    path = %q
  }
  volume "assets" {
    path      = %q
    read_only = true
  }
}
`, root+"/data", root+"/assets"))
	f := newAlone(t, "127.0.9.8", "-config", config)

	// -open opens a file for reading and writing, or exits with 1.
	task := func(name, volume, access, open string) string {
		return write(t, name+".hcl", fmt.Sprintf(`task %q {
  image = "cube/hello:1"
  args  = ["-listen", "none", "-show", "-open", %q]
  volume %q {
    destination = "/v"
    access      = %q
  }
  update {
    min_healthy_time = "0s"
  }
  restart {
    attempts = 1
    mode     = "fail"
  }
}
`, name, open, volume, access))
	}
	f.does("task", "run", task("db", "data", "single-writer", "/v/mark"))
	if out := f.says(0, root+"/data", "node", "status", "-verbose", "n1"); !strings.Contains(out, "1 writer") {
		t.Errorf("node status does not show who uses the volume:\n%s", out)
	}

	// The next version finds the files that were written in the meantime.
	if err := os.WriteFile(filepath.Join(root, "data", "new"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	f.does("task", "run", task("db", "data", "single-writer", "/v/new"))
	waittest.Eventually(f.t, "the second version finds the file", 150*time.Second, func() error {
		said := ""
		for _, c := range f.running() {
			said = docker(t, "logs", c.ID)
		}
		if !strings.Contains(said, "opened /v/new") || !strings.Contains(said, `"CUBE_VOLUME_DATA":"/v"`) {
			return fmt.Errorf("output:\n%s", said)
		}
		return nil
	})

	// A second writer has to wait, and a reader has no matching volume.
	for name, want := range map[string]string{"second": "bound to job db", "lost": "No node has volume nowhere"} {
		volume := map[string]string{"second": "data", "lost": "nowhere"}[name]
		access := map[string]string{"second": "single-writer", "lost": "multi-reader"}[name]
		f.does("task", "run", "-detach", task(name, volume, access, "/v/mark"))
		f.comesToSay(100*time.Second, want, "task", "explain", name)
	}
	f.does("task", "stop", "db")
	f.comesToSay(generous, "cube volume handover -node n1 data second", "task", "explain", "second")
	f.comesToSay(generous, `now belongs to job "second"`, "volume", "handover", "-node", "n1", "data", "second")
	waittest.Eventually(f.t, "the second task gets the volume", 150*time.Second, func() error { return f.placed("second", 1) })

	// A reader cannot write to a read-only volume.
	f.does("task", "run", "-detach", task("reader", "assets", "multi-reader", "/v/mark"))
	f.comesToSay(generous, "read-only file system", "task", "logs", "-stderr", "reader")
	if kept, err := os.ReadFile(filepath.Join(root, "assets", "mark")); err != nil || string(kept) != "kept\n" {
		t.Errorf("the read-only file contains %q, %v", kept, err)
	}
}
