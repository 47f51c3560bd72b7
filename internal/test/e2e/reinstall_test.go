//go:build integration

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"cube/internal/test/hello/helloimage"
	"cube/internal/test/waittest"
)

const survivorTask = `
task "web" {
  image = "%s"
  port "http" {
    static = 18101
  }
  resources {
    cpu    = 0.05
    memory = 32
  }
  update {
    min_healthy_time = "1s"
  }
}
`

// reinstall kills an agent and starts it again with an empty data directory.
func (p *process) reinstall(t *testing.T) {
	t.Helper()
	p.end(t, syscall.SIGKILL)
	if err := os.RemoveAll(p.dir); err != nil {
		t.Fatal(err)
	}
	p.start(t)
}

// agentLogs waits until the log of an agent contains want.
func (f *fleet) agentLogs(p *process, want string) {
	f.t.Helper()
	waittest.Eventually(f.t, fmt.Sprintf("%s logs %q", p.name, want), generous, func() error {
		if !strings.Contains(p.log.String(), want) {
			return fmt.Errorf("its log ends with:\n%s", tail(p.log.String(), 5))
		}
		return nil
	})
}

// TestReinstalledNode replaces a node with a new one of the same name, and removes the old one.
func TestReinstalledNode(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.101.1")
	f.agentLogs(f.servers[0], "export CUBE_ADDR=http://127.0.101.1:5555\n")
	n2 := f.join("n2", "127.0.101.2")
	old := f.does("node", "status", "-t", "{{.ID}}", "n2")[:8]
	n2.reinstall(t)
	f.comesToSay(5*time.Minute, "cube node recover n2", "node", "status")
	f.does("node", "recover", "-plan", "n2") // That means the one that is down.

	f.does("task", "run", write(t, "web.hcl", fmt.Sprintf(survivorTask, helloimage.Tag)))
	f.says(0, "ready", "node", "status", "-t", "{{.Status}}", "n2")
	f.does("volume", "create", "-node", "n2", "data")
	f.does("task", "explain", "-node", "n2", "web")
	f.does("sim", "node-down", "n2")
	f.does("node", "eligibility", "-disable", "n2")

	f.says(0, "Removed node n2 ("+old+")", "node", "remove", "n2")
	f.says(0, "2 nodes: 1 ready, 1 ineligible;", "node", "status")
	if err := os.WriteFile(filepath.Join(n2.dir, "client", "volumes", "data", "rows"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	f.comesToSay(generous, "false", "volume", "status", "-t", "{{range .}}{{.Empty}}{{end}}", "data")
	f.says(1, "-accept-loss data", "node", "remove", "-force", "n2")
	f.says(1, "no node matches", "node", "remove", old)
}

// TestReinstalledServer destroys the only server, which has no snapshot, and follows the advice that the new server
// prints.
func TestReinstalledServer(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	server := &process{name: "s1", bind: "127.0.102.1", dir: filepath.Join(t.TempDir(), "data"), log: &lockedBuffer{},
		args: []string{"-server"}}
	client := &process{name: "n1", bind: "127.0.102.2", dir: filepath.Join(t.TempDir(), "data"), log: &lockedBuffer{},
		args: []string{"-client", "-join", server.bind}}
	f := &fleet{t: t, servers: []*process{server}, clients: []*process{client}}
	old := &fleet{t: t}
	server.start(t)
	client.start(t)
	t.Cleanup(old.close)
	t.Cleanup(f.close)
	waittest.Eventually(f.t, "the node is ready", generous, func() error { return f.nodesReady(1) })
	f.learnID()
	old.id = f.id
	task := write(t, "web.hcl", fmt.Sprintf(survivorTask, helloimage.Tag))
	f.does("task", "run", task)
	f.does("volume", "create", "-node", "n1", "data")

	server.reinstall(t)
	const refused = "Refused 1 machine from outside this cluster:\n    127."
	f.comesToSay(generous, refused, "node", "status")
	f.learnID()
	f.says(0, refused, "cluster", "status")
	f.says(2, refused, "task", "run", task)
	f.agentLogs(server, "not a member of this cluster")
	f.agentLogs(client, "-new-identity")
	if left := old.running(); len(left) != 1 {
		t.Fatalf("containers of the refused client: %v", left)
	}

	client.end(t, syscall.SIGTERM)
	client.args = append(client.args, "-new-identity")
	client.start(t)
	f.agree("web", 1, generous)
	if left := old.containers(); len(left) != 0 {
		t.Errorf("containers of the old cluster are left: %v", left)
	}
	f.agentLogs(client, "stopping instance started under the previous node ID")
	f.does("volume", "status", "data")
	if out := f.does("node", "status"); strings.Contains(out, "Refused") {
		t.Errorf("the client is still listed as refused:\n%s", out)
	}
}

// rebuildFrom empties the only server, and restores one of the cluster's snapshots.
func (f *fleet) rebuildFrom(snapshot string) {
	f.t.Helper()
	key, server := write(f.t, "key", f.does("operator", "recovery-key")), f.servers[0]
	server.end(f.t, syscall.SIGKILL)
	if err := os.RemoveAll(filepath.Join(server.dir, "server")); err != nil {
		f.t.Fatal(err)
	}
	server.start(f.t)
	f.comesToSay(generous, "not on hold", "operator", "resume", "-plan")
	f.says(0, "Resumed", "operator", "backup", "restore", "-yes", "-recovery-key", key, snapshot)
}
