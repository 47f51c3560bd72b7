package cubetest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"cube/api"
	"cube/client"
	"cube/client/driver"
	"cube/client/network/edge/table"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

// nodeTable is a real routing table without the edge process around it.
type nodeTable struct {
	*table.Table
	c         *Cluster
	edge      bool
	leftOver  bool // allow the index to go backward
	broken    atomic.Bool
	questions atomic.Int64
}

func (n *nodeTable) Subscription() (*rpc.Subscription, <-chan struct{}) {
	n.questions.Add(1)
	return n.Table.Subscription()
}

func (n *nodeTable) Apply(_ context.Context, u *rpc.RoutingUpdate) error {
	if n.broken.Load() {
		return errors.New("the edge process is not responding")
	}
	has, _ := n.Table.Subscription()
	if !n.leftOver && (u.Epoch < has.Epoch || (u.Epoch == has.Epoch && u.Index < has.Index)) {
		n.c.t.Errorf("the table went back from %d/%d to %d/%d", has.Epoch, has.Index, u.Epoch, u.Index)
	}
	n.Table.Apply(u)
	return nil
}

func (n *nodeTable) UsesPort(string, int, bool) bool { return false }

func (n *nodeTable) Fingerprint(node *api.Node) {
	if n.edge {
		node.Edge = &api.EdgeInfo{HTTPPort: 80, HTTPSPort: 443}
	}
}

func (n *nodeTable) lookup(name string) (*table.Service, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	return n.Lookup(ctx, name)
}

// reached returns the instances that get requests for a name.
func (n *nodeTable) reached(name string) (ids []api.ID, err error) {
	s, err := n.lookup(name)
	if err != nil {
		return nil, err
	}
	for range 500 {
		b, err := s.Pick(context.Background(), table.Request{Port: "http"})
		if err != nil {
			return nil, err
		}
		b.Release()
		ids = append(ids, b.ID)
	}
	slices.Sort(ids)
	return slices.Compact(ids), nil
}

func (n *nodeTable) reaches(name string, want int, within time.Duration) (ids []api.ID) {
	n.c.t.Helper()
	n.c.Eventually(fmt.Sprint(want, " instances of ", name), within, func(context.Context) (err error) {
		ids, err = n.reached(name)
		if len(ids) != want {
			return fmt.Errorf("got %v, %v", ids, err)
		}
		return nil
	})
	return ids
}

func (n *nodeTable) fails(name string, want error, within time.Duration) {
	n.c.t.Helper()
	n.c.Eventually(fmt.Sprint(name, ": ", want), within, func(context.Context) error {
		if ids, err := n.reached(name); !errors.Is(err, want) {
			return fmt.Errorf("got %v, %v", ids, err)
		}
		return nil
	})
}

func routedTask(name string, count int, extra string) string {
	return fmt.Sprintf(`task %[1]q {
  driver = "fake"
  count  = %d
  port "http" { at = 80 }
  route "%[1]s.example.com" { tls = "off" }
  %[3]s
}`, name, count, extra)
}

// withTables runs a test on a cluster whose first client is an edge. The job web has three healthy instances.
func withTables(t *testing.T, extra string, test func(t *testing.T, c *Cluster, edge, node *nodeTable)) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 2)
		c.NodesReady(2, 30*time.Second)
		var tables []*nodeTable
		for i, a := range c.Clients {
			n := &nodeTable{Table: table.New(i == 0), c: c, edge: i == 0}
			tables = append(tables, n)
			a.check(a.Stop())
			a.cfg.Client.Customize = func(cfg *client.Config) { cfg.Edge, cfg.EdgeProcess = n, n }
			a.Start()
		}
		c.NodesReady(2, 30*time.Second)
		c.Submit(routedTask("web", 3, extra))
		c.healthy("web", 3, time.Minute)
		time.Sleep(10 * time.Second) // wait for slow start to end
		if !tables[0].Known("web.web") || len(tables[0].Ingress().Routes) != 1 {
			t.Fatalf("the edge did not get the route and its service: %+v", tables[0].Contents())
		}
		tables[1].reaches("web", 3, 0)
		test(t, c, tables[0], tables[1])
	})
}

func TestFailingCheckEndsTraffic(t *testing.T) {
	const check = `check "up" {
    type    = "exec"
    command = ["echo"]
  }`
	withTables(t, check, func(t *testing.T, c *Cluster, edge, node *nodeTable) {
		failChecks := func(ids []api.ID) {
			for _, a := range c.Clients {
				a.Engine.Hang(func(op string, key driver.Key) <-chan struct{} {
					if op == "exec" && slices.Contains(ids, key.Allocation) {
						return make(chan struct{})
					}
					return nil
				})
			}
			c.healthy("web", 3-len(ids), 2*time.Minute)
		}
		ids := node.reaches("web", 3, 0)
		failChecks(ids[:1])
		for _, got := range [][]api.ID{edge.reaches("web.web", 2, time.Second/2), node.reaches("web", 2, time.Second)} {
			if !slices.Equal(got, ids[1:]) {
				t.Errorf("requests go to %v, want %v", got, ids[1:])
			}
		}
		failChecks(ids)
		time.Sleep(time.Second)                       // wait until all servers know
		edge.reaches("web.web", 3, time.Second)       // fails open
		node.fails("web.web", table.ErrNoInstance, 0) // it never saw them healthy under this name
	})
}

func TestTableOutlivesServers(t *testing.T) {
	tier.Slow(t)
	withTables(t, "", func(t *testing.T, c *Cluster, edge, node *nodeTable) {
		for _, s := range c.Servers {
			s.Crash()
		}
		time.Sleep(10 * time.Minute)
		node.reaches("web", 3, 0)
		dead := edge.reaches("web.web", 3, 0)[0]
		for _, a := range c.Clients {
			a.Engine.Kill(dead, driver.Exit{Code: 1})
		}
		service, _ := edge.lookup("web.web")
		b, err := service.Pick(t.Context(), table.Request{Port: "http", Sticky: dead})
		if err != nil {
			t.Fatal(err)
		}
		b.Eject() // as a proxy does when it fails to connect
		b.Release()
		if got := edge.reaches("web.web", 2, 0); slices.Contains(got, dead) {
			t.Errorf("requests still go to the dead instance: %v", got)
		}
		for _, s := range c.Servers {
			s.Return()
		}
		c.NodesReady(2, time.Minute)
		c.Submit(routedTask("web", 4, ""))
		edge.reaches("web.web", 4, time.Minute)
		node.reaches("web", 4, time.Minute)
	})
}

func TestNewNamesResolveWithoutQuorum(t *testing.T) {
	withTables(t, "", func(t *testing.T, c *Cluster, _, node *nodeTable) {
		c.Servers[0].Crash()
		c.Servers[1].Crash()
		time.Sleep(time.Minute)
		node.reaches("2.web.web", 1, time.Minute)
	})
}

func TestTablesAfterRestore(t *testing.T) {
	tier.Slow(t)
	withTables(t, "", func(t *testing.T, c *Cluster, edge, node *nodeTable) {
		before, saved := node.reaches("web", 3, 0), saveSnapshot(t, c)
		c.Submit(routedTask("web", 5, ""))
		c.Submit(routedTask("later", 1, ""))
		for _, n := range []*nodeTable{edge, node} {
			n.reaches("web.web", 5, time.Minute)
			n.reaches("later.later", 1, time.Minute)
		}
		epoch := edge.Contents().Epoch
		c.rebuildFrom(saved)
		c.resume()
		time.Sleep(20 * time.Second)
		for _, n := range []*nodeTable{edge, node} {
			n.fails("later.later", table.ErrNotFound, 0)
			if got := n.reaches("web.web", 3, 0); !slices.Equal(got, before) || n.Contents().Epoch <= epoch {
				t.Errorf("requests go to %v in epoch %d, want %v", got, n.Contents().Epoch, before)
			}
		}
		if routes := edge.Ingress().Routes; len(routes) != 1 {
			t.Errorf("the edge has the routes %+v", routes)
		}
	})
}

func TestNameOfStoppedJob(t *testing.T) {
	withTables(t, "", func(t *testing.T, c *Cluster, edge, node *nodeTable) {
		if _, err := c.Up().StopJob(t.Context(), "web", api.StopRequest{}, api.WriteMeta{}); err != nil {
			t.Fatal(err)
		}
		edge.fails("web.web", table.ErrNotFound, time.Second)
		node.fails("web", table.ErrNotFound, time.Second)
		if n := c.Clients[0].Instances() + c.Clients[1].Instances(); n != 3 {
			t.Errorf("only %d instances were still running when they left the tables", n)
		}
		c.Submit(routedTask("web", 1, `update { min_healthy_time = "30s" }`))
		c.Runs("web", 1, 10*time.Second)
		node.fails("web", table.ErrNoInstance, time.Second)
		node.reaches("web", 1, time.Minute)
	})
}

func TestFloodOfNames(t *testing.T) {
	tier.Slow(t)
	withTables(t, "", func(t *testing.T, _ *Cluster, _, node *nodeTable) {
		before := node.questions.Load()
		var lookups sync.WaitGroup
		for i := range 2000 {
			lookups.Go(func() {
				if _, err := node.lookup(fmt.Sprint("random-", i)); !errors.Is(err, table.ErrNotFound) {
					t.Errorf("name %d: %v", i, err)
				}
			})
			time.Sleep(time.Millisecond)
		}
		if n := node.questions.Load() - before; n > 201 {
			t.Errorf("the node sent %d requests in two seconds", n)
		}
		lookups.Wait()
		if !node.Known("web") {
			t.Error("the real name was evicted")
		}
	})
}

// Each server in turn loses contact with the others. The edge must not keep listening to it.
func TestEdgeLeavesIsolatedServer(t *testing.T) {
	tier.Slow(t)
	for _, silent := range []bool{false, true} {
		withTables(t, "", func(t *testing.T, c *Cluster, edge, _ *nodeTable) {
			for i, s := range c.Servers {
				within := 4 * time.Second
				if s == c.Leader() {
					within = time.Minute // During a long election, the edge may try the isolated server again.
				}
				next := c.Servers[(i+1)%3]
				others := []string{next.IP, c.Servers[(i+2)%3].IP}
				if silent {
					others = without(c.ips(), s.IP)
				}
				for _, ip := range others {
					c.Net.Cut(s.IP, ip)
					c.Net.Cut(ip, s.IP)
				}
				name, start := fmt.Sprint("job", i), time.Now()
				time.Sleep(time.Second)
				c.Eventually("submit", time.Minute, func(ctx context.Context) error {
					ctx, cancel := context.WithTimeout(ctx, time.Second)
					defer cancel()
					_, err := next.API().RegisterJobs(ctx, api.Submission{Source: routedTask(name, 0, "")},
						api.WriteMeta{})
					return err
				})
				c.Eventually("the edge has the route", within, func(context.Context) error {
					if !edge.Known(name + "." + name) {
						return errors.New("not yet")
					}
					return nil
				})
				t.Logf("silent=%v: %s after isolating %s", silent, time.Since(start), s.Name)
				c.Net.Heal()
				time.Sleep(time.Minute)
			}
		})
	}
}

func TestTableFromAnotherHistoryIsReplaced(t *testing.T) {
	withTables(t, "", func(t *testing.T, c *Cluster, edge, _ *nodeTable) {
		a := c.Clients[0]
		a.check(a.Stop())
		edge.leftOver = true
		edge.Table.Apply(&rpc.RoutingUpdate{Epoch: edge.Contents().Epoch + 1, Index: 1 << 40,
			Ingress:  &model.Ingress{Version: edge.Ingress().Version},
			Services: []*model.Service{{Name: "web.web", Version: 1, Missing: true}}})
		a.Start()
		edge.reaches("web.web", 3, time.Minute)
		if len(edge.Ingress().Routes) != 1 {
			t.Errorf("the ingress is %+v", edge.Ingress())
		}
	})
}

func TestLeaderLearnsWhatEdgeHas(t *testing.T) {
	tier.Slow(t)
	withTables(t, "", func(t *testing.T, c *Cluster, edge, _ *nodeTable) {
		shows := func(want string) {
			t.Helper()
			time.Sleep(time.Second)
			routes, _, err := c.Up().ListRoutes(t.Context(), api.Query{})
			if err != nil || routes[0].Edges[0].Status != want {
				t.Fatalf("the edge is not %s: %v", want, err)
			}
		}
		for i := range 2 {
			shows(api.EdgeReady)
			edge.broken.Store(true)
			c.Submit(routedTask(fmt.Sprint("job", i), 0, ""))
			shows(api.EdgeUpdating)
			edge.broken.Store(false)
			shows(api.EdgeReady)
			leader := c.Leader()
			leader.Crash()
			c.Leader()
			leader.Return()
			time.Sleep(time.Minute)
		}
		_, err := c.Up().DrainNode(t.Context(), c.Clients[0].Name, api.DrainRequest{Deadline: time.Minute},
			api.WriteMeta{})
		shows(api.EdgeDraining)
		if err != nil || !edge.Ingress().Draining {
			t.Errorf("the edge doesn't know that it is draining: %v", err)
		}
	})
}

func (*nodeTable) RequestTotals(context.Context, []string) (map[string]rpc.RequestTotal, error) {
	return nil, nil
}

func TestRoutePasswordReachesEdges(t *testing.T) {
	tier.Slow(t)
	withTables(t, "", func(t *testing.T, c *Cluster, edge, _ *nodeTable) {
		a := c.Clients[0]
		set := func(value string) rpc.PasswordVerifier {
			_, err := c.Up().SetSecret(t.Context(), "site", []byte(value), api.WriteMeta{})
			a.check(err)
			time.Sleep(time.Second)
			return edge.Certificates().Passwords["site"]
		}
		allow := func(allowed bool) {
			_, err := c.Up().SetEdgePermission(t.Context(), a.Name, api.EdgePermission{Allowed: allowed},
				api.WriteMeta{})
			a.check(err)
		}
		allow(false)
		set("unused")
		c.Submit(strings.Replace(routedTask("web", 3, ""), `tls = "off"`, `password = secret("site")`, 1))
		if set("denied").Hash != nil {
			t.Error("a node got a verifier without the edge permission")
		}
		allow(true)
		if !set("first\n").Accepts("first") || !set("second").Accepts("second") || set("\n").Hash != nil {
			t.Error("the edge doesn't follow the secret")
		}
		time.Sleep(time.Minute)
		status, _, err := c.Up().Job(t.Context(), "web", api.Query{})
		a.check(err)
		if problem := status.Routes[0].Problem; len(status.Allocations) != 3 || !strings.Contains(problem, "empty") {
			t.Errorf("%d instances, problem %q; want the first 3, and an empty password",
				len(status.Allocations), problem)
		}
	})
}

func TestAccessLogContinuesAtItsCursor(t *testing.T) {
	withTables(t, "", func(t *testing.T, c *Cluster, edge, _ *nodeTable) {
		a := c.Clients[0]
		a.check(a.Stop())
		a.cfg.Client.Customize = func(cfg *client.Config) {
			cfg.Edge, cfg.EdgeProcess = edge, edge
			cfg.AccessLog = func(_ context.Context, q *rpc.AccessLogQuery) (*rpc.AccessLog, error) {
				return &rpc.AccessLog{Requests: []api.LoggedRequest{{Time: q.After.Add(1), Path: "/\x1b"}}}, nil
			}
		}
		a.Start()
		time.Sleep(time.Minute)
		q := api.AccessLogQuery{Host: "web.example.com"}
		for i := range 2 {
			log, err := c.Up().AccessLog(t.Context(), "web", q)
			a.check(err)
			r := log.Requests
			if len(r) != 1 || r[0].Time.Nanosecond() != i+1 || r[0].Path != "/ " || r[0].Edge != a.Name {
				t.Fatalf("read %d: %+v", i, log)
			}
			q.Cursor = log.Cursor
		}
	})
}
