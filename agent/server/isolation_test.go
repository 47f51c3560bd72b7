package server_test

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/agent/server/core/members"
	"cube/agent/server/core/peers"
	"cube/agent/server/core/replica"
	"cube/api"
	"cube/api/reason"
	"cube/fsm"
	"cube/internal/lib/signal"
	"cube/internal/model"
	"cube/internal/protocol/identity"
	"cube/internal/protocol/rpc"
	"cube/internal/test/cubetest"
	"cube/internal/test/memnet"
)

func TestNodeAddresses(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := cubetest.Empty(t)
		m := cubetest.LeaderOf(c.StartServer(1, "s1"))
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
			{"loopback on the server's machine", 5, "d", cubetest.IP(1), "127.0.0.1", ""},
			{"loopback", 6, "e", "10.3.0.1", "::ffff:127.0.0.2", "another machine"},
			{"unspecified", 6, "e", "10.3.0.1", "0.0.0.0", "another machine"},
			{"link-local", 6, "e", "10.3.0.1", "169.254.169.254", "another machine"},
			{"a container of the edge", 6, "e", "10.3.0.1", "172.17.0.2", "Docker bridge"},
			{"a container on Cube's bridge", 6, "e", "10.3.0.1", "10.82.0.2", "private network"},
			{"a service", 6, "e", "10.3.0.1", "fd63:7562:6500::10.83.0.2", "private network"},
			{"a host name", 6, "e", "10.3.0.1", "localhost", "not an IP address"},
			{"another node's", 6, "e", "10.3.0.1", "::ffff:10.1.0.9", "belongs to node a"},
			{"a server's", 6, "e", "10.3.0.1", cubetest.IP(1), "belongs to a server"},
			{"a reassigned address", 6, "e", "10.1.0.9", "10.1.0.9", ""},
		} {
			n := c.FakeNode(step.node)
			n.Row.Name, n.Row.Address = step.name, step.from
			n.Connect(m)
			if _, err := m.Replica.Apply(&fsm.SetEdgePermission{Node: n.Row.ID}, replica.Origin{}); err != nil {
				t.Fatal(err)
			}
			n.Row.Address, n.Row.SourceAddress = step.address, step.address
			_, err := n.Dispatcher().Register(t.Context(), &rpc.Registration{Node: &n.Row})
			if (err == nil) != (step.refusal == "") || !strings.Contains(fmt.Sprint(err), step.refusal) {
				t.Errorf("%s: got %v, want %q", step.what, err, step.refusal)
			}
			n.Disconnect()
		}
	})
}

func TestStaticPortsOfTenants(t *testing.T) {
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		root, eve := w.As("root"), w.Granted("eve", api.RoleCI, "blog")
		static := func(port int) api.Submission {
			return cubetest.TaskWith("blog:a", "x", fmt.Sprintf(`port "p" { static = %d }`, port))
		}
		expose := func(port int) api.Submission {
			return cubetest.TaskWith("shop:db", "x", fmt.Sprintf("port \"p\" { to = 1 }\nexpose \"%d\" {}", port))
		}
		eve.Expect(403, "privileged port 22", "POST /v1/jobs", static(22))
		eve.Expect(403, "privileged port 5556", "POST /v1/jobs", static(5556))
		root.Expect(200, "", "POST /v1/jobs", expose(7001))
		eve.Expect(409, "another namespace", "POST /v1/jobs", static(7001))
		eve.Expect(200, "", "POST /v1/jobs", static(7002))
		root.Expect(409, "blog:a", "POST /v1/jobs", expose(7002))

		w.Until("placed", func(s *fsm.Snapshot) bool { return s.PortHeld(0, 7002) })
		eve.Expect(200, "", "POST /v1/jobs", static(5433))
		root.Expect(409, "blog:a", "POST /v1/jobs", expose(7002)) // the old instance hasn't stopped
	})
}

func TestPublicPortsAndMetadataNeedHost(t *testing.T) {
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		const public, metadata = `port "p" { public = true }`, "metadata = true"
		eve, bob := w.Granted("eve", api.RoleCI, "blog"), w.Granted("bob", api.RoleCI, "default")
		eve.Expect(403, "a public port", "POST /v1/jobs", cubetest.TaskWith("blog:a", "x", public))
		bob.Expect(200, "", "POST /v1/jobs", cubetest.TaskWith("a", "x", public))
		eve.Expect(403, "a port on ::1", "POST /v1/jobs", cubetest.TaskWith("blog:a", "x", `port "p" { address = "::1" }`))
		hook := cubetest.TaskWith("a", "x", "prestart \"p\" {\nconfig { privileged = true }\n}")
		bob.Expect(403, "uses host access (privileged in prestart", "POST /v1/jobs", hook)
		w.As("root").Expect(403, "which no node allows: set host_access", "POST /v1/jobs", hook)
		bob.Expect(403, "the metadata service", "POST /v1/jobs", cubetest.TaskWith("a", "x", metadata))
		w.As("root").Expect(200, "", "POST /v1/jobs", cubetest.TaskWith("blog:a", "x", public+"\n"+metadata))
	})
}

func TestRegistriesOfTenants(t *testing.T) {
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		w.Node.Row.Access.Registries = []api.RegistryAccess{{Prefix: "ours.test", Namespaces: []string{"blog"}}}
		w.Node.Register(w.Server)
		eve := w.Granted("eve", api.RoleCI, "blog")
		for image, status := range map[string]int{"redis": 200, "acme/app.v2:1": 200, "ghcr.io/a/b": 200,
			"ours.test/a": 200, "evil.test/a": 403, "10.0.0.2/a": 403, "localhost/a": 403, "ghcr.io:8500/a": 403,
			"docker.io/evil.test/a": 403, "docker.io/localhost/a": 403, "ghcr.io.evil.test/a": 403} {
			eve.Expect(status, "", "POST /v1/jobs", cubetest.TaskWith("blog:a", image, ""))
		}
		eve.Expect(403, "registry block", "POST /v1/jobs",
			cubetest.TaskWith("blog:a", "x", `sidecar "s" { image = "e.test/a" }`))
		w.As("root").Expect(200, "", "POST /v1/jobs", cubetest.TaskWith("blog:a", "evil.test/a", ""))
		w.Granted("bob", api.RoleCI, "default").Expect(403, "registry block", "POST /v1/jobs",
			cubetest.TaskWith("a", "evil.test/a", ""))
	})
}

func TestFileOfSeveralNamespacesIsNotStored(t *testing.T) {
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		for other, stored := range map[string]bool{"shop:b": false, "blog:b": true} {
			source := cubetest.TaskWith("blog:a", other, "").Source + cubetest.TaskWith(other, "x", "").Source
			w.As("root").Expect(200, "", "POST /v1/jobs", api.Submission{Source: source})
			if got := w.Snapshot().Job("blog:a").Source; (got != nil) != stored {
				t.Errorf("with %s, the source is %v", other, got)
			}
		}
	})
}

// TestNodeCannotFloodTheLog checks that each kind of write from a node is slowed down, and only for that node.
func TestNodeCannotFloodTheLog(t *testing.T) {
	text := strings.Repeat("x", 500)
	statuses := slices.Repeat([]model.AllocationStatus{{ID: 1, Message: reason.FromText(text)}}, rpc.MaxReportStatuses)
	memnet.Bubble(t, func(t *testing.T) {
		c := cubetest.Empty(t)
		m := cubetest.LeaderOf(c.StartServer(1, "s1"))
		for i, kind := range []string{"reports", "registrations"} {
			n := c.FakeNode(i + 1)
			n.Connect(m)
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			_, err := n.Dispatcher().Register(ctx, &rpc.Registration{Node: &n.Row})
			sent := 0 // each has about 250 KB
			for ; err == nil && sent < 100; sent++ {
				if kind == "reports" {
					_, err = n.Dispatcher().Report(ctx,
						&rpc.Report{Node: n.Row.ID, Incarnation: n.Row.Incarnation, Statuses: statuses})
					continue
				}
				n.Row.Meta = map[string]string{fmt.Sprint(sent): strings.Repeat(text, 500)}
				_, err = n.Dispatcher().Register(ctx, &rpc.Registration{Node: &n.Row})
			}
			cancel()
			if sent < 20 || sent > 50 {
				t.Errorf("the node sent %d large %s in five seconds, want 20 to 50: %v", sent, kind, err)
			}
			n.Disconnect()
		}
	})
}

func TestNodesBehindNATSwapAddresses(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := cubetest.Empty(t)
		m := cubetest.LeaderOf(c.StartServer(1, "s1"))
		a, b, thief := c.FakeNode(1), c.FakeNode(2), c.FakeNode(3)
		for _, n := range []*cubetest.FakeNode{a, b, thief} {
			n.Connect(m)
		}
		const x, y = "192.168.0.1", "192.168.0.2"
		for i, step := range []struct {
			node     *cubetest.FakeNode
			address  string
			accepted bool
		}{
			{a, x, true}, {b, y, true},
			{a, y, false}, {a, y, false}, // b may still be there
			{b, x, true}, {a, y, true},
			{thief, x, false}, {thief, y, false},
		} {
			step.node.Row.Address = step.address
			_, err := step.node.Dispatcher().Register(t.Context(), &rpc.Registration{Node: &step.node.Row})
			if (err == nil) != step.accepted {
				t.Fatalf("step %d: got %v, want accepted = %t", i, err, step.accepted)
			}
		}
	})
}

func TestNodeCannotBlockDeploysWithAHostVolume(t *testing.T) {
	cubetest.WithTenants(t, func(t *testing.T, w cubetest.Tenants) {
		eve := w.Granted("eve", api.RoleDeveloper, "shop")
		deploy := func(status int, name, volume, image string) {
			t.Helper()
			j := cubetest.TenantJob(name, 1, volume)
			j.Tasks[0].Image = image
			j.Tasks[0].Env = map[string]string{"A": api.SecretPlaceholder("key")}
			eve.Expect(status, "", "POST /v1/jobs", api.Submission{Job: j})
		}
		eve.Expect(200, "", "PUT /v1/secrets/shop:key", "1")
		deploy(200, "shop:db", "data", "v1")

		liar := w.Cluster.FakeNode(2)
		liar.Row.Datacenter = "other"
		for _, name := range []string{"data", "data_db_shop", "shop-data"} {
			liar.Row.Volumes = append(liar.Row.Volumes,
				api.NodeVolume{Name: name, Path: "/" + name, Namespaces: api.NamespaceList{"*"}})
		}
		liar.Row.Volumes = append(liar.Row.Volumes, api.NodeVolume{Name: "uploads_new_shop", Path: "/uploads"})
		liar.Connect(w.Server)
		liar.Register(w.Server)
		deploy(200, "shop:db", "data", "v2")
		deploy(200, "shop:new", "uploads", "v1")
		deploy(200, "shop:web", "shop-data", "v2") // replaces a version that root submitted
		eve.Expect(200, "", "PUT /v1/secrets/shop:key", "2")
		eve.Expect(200, "", "POST /v1/jobs/shop:db/revert", api.RevertRequest{To: "1"})

		// Versions that could mount the host volume, or have done so, stay out of reach.
		eve.Expect(403, "", "POST /v1/jobs/shop:web/revert", api.RevertRequest{To: "1"})
		onHost := cubetest.TenantJob("shop:host", 1, "shop-data")
		onHost.Datacenters = []string{"other"}
		w.Register(onHost)
		w.Until("placed", func(s *fsm.Snapshot) bool { return s.Summary(onHost.Name).Counts.Queued == 0 })
		deploy(403, onHost.Name, "shop-data", "v2")
	})
}

// TestNodeCannotRelayBetweenServers gossips the address of a relay that is faster than the direct path.
func TestNodeCannotRelayBetweenServers(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := cubetest.Empty(t)
		servers := c.StartThree()
		from := cubetest.LeaderOf(servers...)
		to := servers[(slices.Index(servers, from)+1)%3]
		const relay = "10.6.6.6:5556"
		type relayed struct{ net.Conn }
		dial := func(ctx context.Context, address string) (net.Conn, error) {
			if address == relay {
				conn, err := from.Config.Dial(ctx, to.Config.Advertise)
				return relayed{conn}, err
			}
			if !signal.Pause(ctx, time.Second) {
				return nil, ctx.Err()
			}
			return from.Config.Dial(ctx, address)
		}
		forged := members.NewRoster([]api.Member{{ID: to.ID(), Role: api.RoleServer, RPCAddr: relay}}, nil)
		p := peers.New(from.Replica, forged, from.Config.Credentials, peers.Config{Dial: dial}, hclog.NewNullLogger())
		defer p.Close()
		conn, err := p.DialRaft(t.Context(), to.Config.Advertise, to.ID())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if _, ok := conn.(*identity.Conn).NetConn().(relayed); ok {
			t.Error("Raft's connection goes through the relay")
		}
	})
}
