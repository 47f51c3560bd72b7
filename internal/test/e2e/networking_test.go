//go:build integration

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"cube/internal/test/waittest"
)

const shopJob = `job "shop" {
  task "db" {
    image = "cube/hello:1"
    args  = ["-listen", ":15432"]
    port "db" { to = 15432 }
  }
  task "web" {
    image = "cube/hello:1"
    args  = ["-get", "http://db:15432/"]
    depends_on "db" { condition = "running" }
  }
}`

// TestTasksReachEachOther runs two tasks, with -dev and on a node with a normal address.
func TestTasksReachEachOther(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	file := write(t, "shop.hcl", shopJob)
	check := func(f *fleet) {
		f.does("task", "run", "-detach", file)
		f.comesToSay(generous, "shop/db[0]", "task", "logs", "shop/web")
	}
	t.Run("dev", func(t *testing.T) {
		t.Setenv("TMPDIR", t.TempDir())
		check(newAlone(t, "127.0.122.1", "-dev"))
	})
	t.Run("normal address", func(t *testing.T) {
		// This network only provides an address that isn't loopback, without listening on the machine's real one.
		id := strings.TrimSpace(docker(t, "network", "create", fmt.Sprint("cube-test-", os.Getpid())))
		t.Cleanup(func() { docker(t, "network", "rm", id) })
		address := strings.TrimSpace(docker(t, "network", "inspect", "-f", "{{(index .IPAM.Config 0).Gateway}}", id))
		check(newAlone(t, address, "-http", address+":5555"))
	})
}

func TestRouteShowsThatAnExposedPortIsTaken(t *testing.T) {
	t.Parallel()
	s := newSite(t, newRouter(t), nil, []string{"-edge"})
	other := s.clients[0].host.listenUDP(t, ":8125")
	s.does("task", "run", "-detach", write(t, "stats.hcl", `task "stats" {
		image = "cube/hello:1"
		port "statsd" { protocol = "udp" }
		expose "8125" {}
		update { min_healthy_time = "1ms" }
	}`))
	s.comesToSay(generous, "node n1 can't open the port: address already in use", "route")
	other.Close()
	waittest.Eventually(s.t, "the port is open", generous, func() error {
		if out := s.does("route"); strings.Contains(out, "can't open") {
			return fmt.Errorf("got %s", out)
		}
		return nil
	})
}

// TestLoopbackNodesShareAMachine publishes the same port on two nodes, where each is only open to its own
// container.
func TestLoopbackNodesShareAMachine(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := newAlone(t, "127.0.122.2")
	f.join("n2", "127.0.122.3")
	aliases := map[string]string{"n1": "244.122.2.1", "n2": "244.122.3.1"}
	for node, alias := range aliases {
		f.says(0, "(from containers: "+alias+")", "node", "status", node)
		f.does("task", "run", write(t, "db.hcl", fmt.Sprintf(`task "db-%s" {
			image = "cube/hello:1"
			port "http" { static = 15432 }
			update { min_healthy_time = "1ms" }
			constraint {
				attribute = "node.name"
				value     = %[1]q
			}
		}`, node)))
	}
	for _, c := range f.running() {
		reached := 0
		for node, alias := range aliases {
			out, _ := exec.Command("docker", "exec", c.ID, "/hello", "-listen", "none", "-exit-after", "0s", "-get",
				"http://"+alias+":15432/").CombinedOutput()
			if strings.Contains(string(out), "db-"+node) {
				reached++
			} else if !strings.Contains(string(out), "connection refused") {
				t.Errorf("%s responds with %q, want db-%s or a refusal", alias, out, node)
			}
		}
		if reached != 1 {
			t.Errorf("a container reaches %d host ports, want only its own", reached)
		}
		for line := range strings.Lines(docker(t, "port", c.ID)) {
			if !strings.Contains(line, "-> 127.0.122.") && !strings.Contains(line, "-> 244.122.") {
				t.Errorf("a port is published on another address: %s", line)
			}
		}
	}
}
