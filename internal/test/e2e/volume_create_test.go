//go:build integration

package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/waittest"
)

// TestCreateVolume creates a volume on a running node. Its data must outlive tasks and survive agent restarts. The
// volume can't be deleted while it is in use, and its data must only be deleted on request.
func TestCreateVolume(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.9.20")
	volumes := func() (all []api.VolumeView) {
		t.Helper()
		code, out := f.cube("volume", "list", "-json")
		if err := json.Unmarshal([]byte(out), &all); code != 0 || err != nil {
			t.Fatalf("cube volume list -json exited with %d, %v:\n%s", code, err, out)
		}
		return all
	}
	task := func(image, open string) string {
		return write(t, "db.hcl", fmt.Sprintf(`task "db" {
  image = "cube/hello:1"
  args  = ["-listen", "none", "-show", "-open", %q]
  env   = { RUN = %q }
  volume "data" {
    source      = "db-data"
    destination = "/v"
  }
  update {
    min_healthy_time = "0s"
  }
}
`, open, image))
	}
	f.says(0, "Created volume db-data on node n1 at ", "volume", "create", "-node", "n1", "db-data")
	f.says(1, "volume db-data already exists", "volume", "create", "-node", "n1", "db-data")
	f.says(1, "no node matches \"nowhere\" (name or ID prefix)", "volume", "create",
		"-node", "nowhere", "db-data")
	f.says(1, "must contain only lowercase letters", "volume", "create", "-node", "n1", "../db-data")
	all := volumes()
	if len(all) != 1 || all[0].NodeName != "n1" || all[0].IsConfigured() || all[0].Made.By == "" {
		t.Fatalf("volumes: %+v", all)
	}
	path := all[0].Path
	if err := os.WriteFile(filepath.Join(path, "mark"), []byte("kept\n"), 0o666); err != nil {
		t.Fatal(err)
	}

	f.does("task", "run", task("1", "/v/mark"))
	f.says(0, "db[0]", "volume", "status", "db-data")
	f.says(1, "volume db-data on node n1 is in use by db[0]: stop the job first", "volume", "delete", "db-data")
	if out := f.says(0, "", "task", "explain", "db"); strings.Contains(out, "Pinned") {
		t.Errorf("task explain mentions pinning, although there is only one node:\n%s", out)
	}

	agent := f.servers[0]
	agent.end(t, syscall.SIGTERM)
	agent.start(t)
	waittest.Eventually(f.t, "the volume still exists after restarting the agent", generous, func() error {
		out, err := f.said(0, "db[0]", "volume", "status", "db-data")
		if err == nil && !strings.Contains(out, path) {
			err = fmt.Errorf("volume status does not show the path:\n%s", out)
		}
		return err
	})
	if err := os.WriteFile(filepath.Join(path, "later"), nil, 0o666); err != nil {
		t.Fatal(err)
	}
	f.does("task", "stop", "db")
	f.does("task", "run", task("2", "/v/later"))
	waittest.Eventually(f.t, "the next run finds the file", 150*time.Second, func() error {
		for _, c := range f.running() {
			if said := docker(t, "logs", c.ID); strings.Contains(said, "opened /v/later") {
				return nil
			}
		}
		return fmt.Errorf("not opened yet")
	})

	f.does("task", "stop", "-purge", "db")
	f.says(1, "-accept-loss db-data", "volume", "delete", "db-data")
	f.says(0, "cube volume recover db-data", "volume", "delete", "-accept-loss", "db-data", "db-data")
	if all := volumes(); len(all) != 1 || !all[0].Deleted() {
		t.Errorf("volumes: %+v", all)
	}
	f.does("volume", "recover", "db-data")
	if kept, err := os.ReadFile(filepath.Join(path, "mark")); err != nil || string(kept) != "kept\n" {
		t.Errorf("the file contains %q, %v", kept, err)
	}
	f.does("volume", "delete", "-no-undo", "-accept-loss", "db-data", "db-data")
	if _, err := os.Stat(path); !os.IsNotExist(err) {
		t.Errorf("the directory still exists: %v", err)
	}
	f.says(1, `volume "db-data" not found`, "volume", "delete", "db-data")
}
