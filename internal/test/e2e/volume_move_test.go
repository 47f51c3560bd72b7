//go:build integration

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"cube/internal/test/waittest"
)

// TestVolumeMove drains the node of a database while another node has an empty volume with the same name. The database
// must stay with its data until a user moves or releases the volume.
func TestVolumeMove(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.111.1")
	rows := func(p *process) string { return filepath.Join(p.dir, "client", "volumes", "dbdata", "rows") }
	fill := func(p *process) {
		if err := os.WriteFile(rows(p), []byte("precious"), 0o666); err != nil {
			t.Fatal(err)
		}
	}
	runsOn := func(node string) {
		t.Helper()
		waittest.Eventually(f.t, "db[0] finds its file on "+node, generous, func() error {
			out, err := f.said(0, node+" running", "volume", "list", "-t",
				"{{range $v := .}}{{range .Claims}}{{$v.NodeName}} {{.Phase}};{{end}}{{end}}")
			if err != nil || strings.Count(out, ";") != 1 {
				return fmt.Errorf("instances: %s", out)
			}
			_, err = f.said(0, "opened /v/rows", "task", "logs", "db")
			return err
		})
	}
	f.says(0, "on node n1", "volume", "create", "dbdata")
	f.does("task", "run", "-detach", write(t, "db.hcl", `task "db" {
  image          = "cube/hello:1"
  args           = ["-listen", "none", "-open", "/v/rows"]
  shutdown_delay = "1s"
  volume "dbdata" {
    destination = "/v"
  }
  update {
    min_healthy_time = "0s"
  }
}
`))
	n1 := f.servers[0]
	fill(n1)
	runsOn("n1")

	n2 := f.join("n2", "127.0.111.2")
	f.says(1, "specify a node", "volume", "create", "dbdata")
	f.does("volume", "create", "-node", "n2", "dbdata")
	f.does("task", "scale", "db", "0")
	f.says(0, "db[0] (not running)", "volume", "list") // scale waits for the instance to stop
	f.says(1, "-accept-loss dbdata", "volume", "delete", "-node", "n1", "dbdata")
	f.does("task", "scale", "db", "1")
	runsOn("n1")
	backup := filepath.Join(t.TempDir(), "backup")
	f.does("operator", "backup", "save", backup)

	const advice = "cube volume move -from n1 -to <node> dbdata"
	if _, out := f.cube("sim", "drain", "n1"); !strings.Contains(out, advice) {
		t.Errorf("the simulation does not say how to move the volume:\n%s", out)
	}
	f.does("node", "drain", "-detach", "n1")
	f.comesToSay(generous, advice, "task", "explain", "db")
	f.comesToSay(generous, advice, "node", "status", "n1")
	f.does("node", "drain", "-deadline", "1s", "n1")
	f.comesToSay(generous, "1 of 1 instance not placed", "task", "status", "db")

	fill(n2)
	f.says(1, "already contains other data", "volume", "move", "-to", "n2", "dbdata")
	if err := os.Remove(rows(n2)); err != nil {
		t.Fatal(err)
	}
	f.says(1, "the -to flag is required", "volume", "move", "dbdata")
	f.says(1, "not found", "volume", "move", "-to", "n2", "nothing")
	f.says(1, "is not being moved", "volume", "move", "-cancel", "dbdata")
	f.does("node", "eligibility", "-enable", "n1")
	runsOn("n1")
	f.says(0, "Moved volume dbdata to n2", "volume", "move", "-to", "n2", "dbdata")
	runsOn("n2")
	if got, err := os.ReadFile(rows(n2)); string(got) != "precious" {
		t.Errorf("the moved file contains %q, %v", got, err)
	}
	f.comesToSay(generous, "(empty)", "volume", "create", "-node", "n1", "dbdata")

	// According to the snapshot, the instance runs on n1.
	f.rebuildFrom(backup)
	runsOn("n2")

	f.says(1, "is not lost", "volume", "release", "dbdata")
	n2.end(t, syscall.SIGKILL)
	f.comesToSay(generous, "cube node recover n2", "task", "status", "db")
	f.says(0, ", down)", "volume", "list")
	f.says(0, "on node n1", "volume", "create", "other") // n1 is the only node that is up
	f.says(1, "would start without its data", "volume", "release", "dbdata")
	fill(n1)
	f.comesToSay(generous, "n1 false", "volume", "status", "-t", "{{range .}}{{.NodeName}} {{.Empty}};{{end}}",
		"dbdata")
	f.comesToSay(generous, "cube volume recover dbdata", "task", "status", "db")
	n2.dir = filepath.Join(t.TempDir(), "reinstalled")
	n2.start(t)
	f.comesToSay(generous, "is on the old n2 (", "task", "status", "db")
	f.says(0, "on the old n2 (", "task", "explain", "db")
	f.does("volume", "recover", "-accept-loss", "dbdata", "dbdata") // The new n2 shows that the old one has stopped.
	runsOn("n1")
}
