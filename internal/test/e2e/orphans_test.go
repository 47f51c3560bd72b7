//go:build integration

package e2e

import (
	"errors"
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

// runPinned runs the job web with a static port on the given node, and returns the name of its container.
func (f *fleet) runPinned(node string) string {
	f.t.Helper()
	f.does("task", "run", pinnedPortTask(f.t, "web", node))
	id := f.agree("web", 1, generous)[0].ID
	return strings.Trim(docker(f.t, "inspect", "-f", "{{.Name}}", id), "/\n")
}

func pinnedPortTask(t *testing.T, name, node string) string {
	head := fmt.Sprintf("task %q {\nconstraint {\nattribute = \"node.name\"\nvalue = %q\n}", name, node)
	return write(t, name+".hcl", strings.Replace(fmt.Sprintf(survivorTask, helloimage.Tag), `task "web" {`, head, 1))
}

// TestOrphanedContainers empties the data directory of a client that shares its engine with another one.
func TestOrphanedContainers(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.121.1")
	n2 := f.join("n2", "127.0.121.2")
	orphan := f.runPinned("n2")
	neighbor := f.servers[0]
	f.does("task", "run", pinnedPortTask(t, "other", neighbor.name))

	n2.reinstall(t)
	advice := "docker rm -f " + orphan + "\n"
	f.agentLogs(n2, advice)
	f.comesToSay(5*time.Minute, advice, "node", "status", "n2")
	f.comesToSay(5*time.Minute, "held by container "+orphan+" of job web, retrying", "task", "status", "web")
	t.Log(f.does("node", "status", "n2"), f.does("task", "status", "web"))
	if out := f.does("node", "status", neighbor.name); strings.Contains(out, "docker rm") {
		t.Errorf("the other client reports orphans:\n%s", out)
	}

	docker(t, "rm", "-f", orphan)
	waittest.Eventually(f.t, "the warning is gone and both jobs run", generous, func() error {
		if out := f.does("node", "status"); strings.Contains(out, "docker rm") || len(f.running()) != 2 {
			return errors.New(out)
		}
		return nil
	})
}

// TestOrphansOfAnotherCluster deletes the state of a client that a restored cluster has refused. The client then can't
// know that it has a running container, so it joins under the same node ID.
func TestOrphansOfAnotherCluster(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	replaced := &fleet{t: t}
	t.Cleanup(replaced.close)
	f := newAlone(t, "127.0.121.4")
	agent, snapshot := f.servers[0], filepath.Join(t.TempDir(), "snapshot")
	f.does("operator", "backup", "save", snapshot)
	agent.reinstall(t)
	waittest.Eventually(f.t, "the new node is ready", generous, func() error { return f.nodesReady(1) })
	f.learnID()
	replaced.id = f.id
	orphan := f.runPinned(agent.name)
	agent.end(t, syscall.SIGTERM)
	if err := os.RemoveAll(filepath.Join(agent.dir, "server")); err != nil {
		t.Fatal(err)
	}
	agent.start(t)
	f.comesToSay(generous, "", "operator", "backup", "restore", "-hold", "-without-recovery-key", snapshot)
	f.comesToSay(generous, "Refused 1 machine", "node", "status")

	agent.end(t, syscall.SIGTERM)
	if err := os.Remove(filepath.Join(agent.dir, "client", "state.db")); err != nil {
		t.Fatal(err)
	}
	agent.start(t)
	f.agentLogs(agent, "docker rm -f "+orphan+"\n")
}

// TestPortHolderAfterRestore restores a snapshot that predates the container holding a static port. That
// container has to make way.
func TestPortHolderAfterRestore(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.121.3")
	node, snapshot := f.servers[0].name, filepath.Join(t.TempDir(), "snapshot")
	f.does("operator", "backup", "save", snapshot)
	holder := f.runPinned(node)
	f.rebuildFrom(snapshot)
	f.comesToSay(generous, "", "task", "run", "-detach", pinnedPortTask(t, "other", node))
	f.agree("other", 1, generous)
	if running := docker(t, "ps", "--format={{.Names}}"); strings.Contains(running, holder) {
		t.Errorf("%s is still running:\n%s", holder, running)
	}
}
