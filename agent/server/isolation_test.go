package server

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/agent/server/replica"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/rpc"
	"cube/internal/memnet"
)

func TestNodeAddresses(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := newCluster(t)
		m := leaderOf(c.start(1, "s1", t.TempDir(), nil))
		for _, step := range []struct {
			what                string
			node                int
			name, from, address string
			refusal             string
		}{
			{"its own address", 1, "a", "10.1.0.1", "10.1.0.1", ""},
			{"a new address", 1, "a", "10.1.0.9", "10.1.0.9", ""},
			{"behind NAT", 2, "b", "10.2.0.1", "192.168.0.2", ""},
			{"a second agent there", 3, "c", "10.2.0.1", "192.168.0.2", ""},
			{"reinstalled behind NAT", 4, "a", "10.2.0.7", "10.1.0.9", ""},
			{"loopback on the server's machine", 5, "d", ip(1), "127.0.0.1", ""},
			{"loopback", 6, "e", "10.3.0.1", "::ffff:127.0.0.2", "another machine"},
			{"unspecified", 6, "e", "10.3.0.1", "0.0.0.0", "another machine"},
			{"link-local", 6, "e", "10.3.0.1", "169.254.169.254", "another machine"},
			{"a container of the edge", 6, "e", "10.3.0.1", "172.17.0.2", "Docker bridge"},
			{"a host name", 6, "e", "10.3.0.1", "localhost", "not an IP address"},
			{"another node's", 6, "e", "10.3.0.1", "::ffff:10.1.0.9", "belongs to node a"},
			{"a server's", 6, "e", "10.3.0.1", ip(1), "belongs to a server"},
			{"a reassigned address", 6, "e", "10.1.0.9", "10.1.0.9", ""},
		} {
			n := c.node(step.node)
			n.row.Name, n.row.Address = step.name, step.from
			n.connect(m)
			if _, err := m.Apply(&fsm.SetEdgePermission{Node: n.row.ID}, replica.Origin{}); err != nil {
				t.Fatal(err)
			}
			n.row.Address, n.row.SourceAddress = step.address, step.address
			_, err := n.dispatcher().Register(t.Context(), &rpc.Registration{Node: &n.row})
			if (err == nil) != (step.refusal == "") || !strings.Contains(fmt.Sprint(err), step.refusal) {
				t.Errorf("%s: got %v, want %q", step.what, err, step.refusal)
			}
			n.disconnect()
		}
	})
}

func taskWith(name, image, body string) api.Submission {
	return api.Submission{Source: fmt.Sprintf("task %q {\n image = %q\n%s\n}\n", name, image, body)}
}

func TestStaticPortsOfTenants(t *testing.T) {
	withTenants(t, func(t *testing.T, w tenants) {
		root, eve := w.as("root"), w.granted("eve", api.RoleCI, "blog")
		static := func(port int) api.Submission {
			return taskWith("blog:a", "x", fmt.Sprintf(`port "p" { static = %d }`, port))
		}
		expose := func(port int) api.Submission {
			return taskWith("shop:db", "x", fmt.Sprintf("port \"p\" { to = 1 }\nexpose \"%d\" {}", port))
		}
		eve.expect(403, "privileged port 22", "POST /v1/jobs", static(22))
		eve.expect(403, "privileged port 5556", "POST /v1/jobs", static(5556))
		root.expect(200, "", "POST /v1/jobs", expose(6379))
		eve.expect(409, "another namespace", "POST /v1/jobs", static(6379))
		eve.expect(200, "", "POST /v1/jobs", static(5432))
		root.expect(409, "blog:a", "POST /v1/jobs", expose(5432))

		w.until("placed", func(s *fsm.Snapshot) bool { return s.PortHeld(0, 5432) })
		eve.expect(200, "", "POST /v1/jobs", static(5433))
		root.expect(409, "blog:a", "POST /v1/jobs", expose(5432)) // the old instance hasn't stopped
	})
}

func TestRegistriesOfTenants(t *testing.T) {
	withTenants(t, func(t *testing.T, w tenants) {
		w.worker.row.Access.Registries = []api.RegistryAccess{{Prefix: "ours.test", Namespaces: []string{"blog"}}}
		w.worker.register(w.member)
		eve := w.granted("eve", api.RoleCI, "blog")
		for image, status := range map[string]int{"redis": 200, "acme/app.v2:1": 200, "ghcr.io/a/b": 200,
			"ours.test/a": 200, "evil.test/a": 403, "10.0.0.2/a": 403, "localhost/a": 403, "ghcr.io:8500/a": 403,
			"docker.io/evil.test/a": 403, "docker.io/localhost/a": 403, "ghcr.io.evil.test/a": 403} {
			eve.expect(status, "", "POST /v1/jobs", taskWith("blog:a", image, ""))
		}
		eve.expect(403, "registry block", "POST /v1/jobs",
			taskWith("blog:a", "x", `sidecar "s" { image = "e.test/a" }`))
		w.as("root").expect(200, "", "POST /v1/jobs", taskWith("blog:a", "evil.test/a", ""))
		w.granted("bob", api.RoleCI, "default").expect(200, "", "POST /v1/jobs", taskWith("a", "evil.test/a", ""))
	})
}

func TestFileOfSeveralNamespacesIsNotStored(t *testing.T) {
	withTenants(t, func(t *testing.T, w tenants) {
		for other, stored := range map[string]bool{"shop:b": false, "blog:b": true} {
			source := taskWith("blog:a", other, "").Source + taskWith(other, "x", "").Source
			w.as("root").expect(200, "", "POST /v1/jobs", api.Submission{Source: source})
			if got := w.Snapshot().Job("blog:a").Source; (got != nil) != stored {
				t.Errorf("with %s, the source is %v", other, got)
			}
		}
	})
}

// TestNodeCannotFloodTheLog checks that each kind of write from a node is slowed down, and only for that node.
func TestNodeCannotFloodTheLog(t *testing.T) {
	text := strings.Repeat("x", 500)
	statuses := slices.Repeat([]api.AllocationStatus{{ID: 1, Message: api.TextReason(text)}}, rpc.MaxReportStatuses)
	memnet.Bubble(t, func(t *testing.T) {
		c := newCluster(t)
		m := leaderOf(c.start(1, "s1", t.TempDir(), nil))
		for i, kind := range []string{"reports", "registrations"} {
			n := c.node(i + 1)
			n.connect(m)
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			_, err := n.dispatcher().Register(ctx, &rpc.Registration{Node: &n.row})
			sent := 0 // each has about 250 KB
			for ; err == nil && sent < 100; sent++ {
				if kind == "reports" {
					_, err = n.dispatcher().Report(ctx,
						&rpc.Report{Node: n.row.ID, Incarnation: n.row.Incarnation, Statuses: statuses})
					continue
				}
				n.row.Meta = map[string]string{fmt.Sprint(sent): strings.Repeat(text, 500)}
				_, err = n.dispatcher().Register(ctx, &rpc.Registration{Node: &n.row})
			}
			cancel()
			if sent < 20 || sent > 50 {
				t.Errorf("the node sent %d large %s in five seconds, want 20 to 50: %v", sent, kind, err)
			}
			n.disconnect()
		}
	})
}
