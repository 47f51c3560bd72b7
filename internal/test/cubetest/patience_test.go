package cubetest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

// The limits that promises.md documents.
const (
	leaderPause  = 2 * time.Second  // causes no election
	machinePause = 6 * time.Second  // replaces no instance
	agentPause   = 30 * time.Second // likewise, if the kernel runs and the agent is no server
)

func slowHistory(t *testing.T, seed uint64) {
	var c *Cluster
	switch seed % 3 {
	case 0:
		c = NewBoth(t, 3, 0)
	case 1:
		c = NewBoth(t, 1, 2)
	default:
		c = New(t, 3, 3)
	}
	withSlowdowns(c, seed, []time.Duration{leaderPause, machinePause}[seed%2], storm, (*nemesis).slowDown)
}

// withSlowdowns rolls out versions on three nodes for at least the span, and keeps calling slowDown meanwhile. That may
// pause a server for up to serverPause.
func withSlowdowns(c *Cluster, seed uint64, serverPause, span time.Duration,
	slowDown func(n *nemesis, serverPause time.Duration) (what string)) {
	t := c.t
	c.NodesReady(3, time.Minute)
	pager := &pager{chat: c.onCall()}
	c.Submit(fakeTask("web", "count = 6", `scheduler = "spread"`))
	c.healthy("web", 6, time.Minute)
	before, elections := c.Runs("web", 6, 0), c.logged("this server is the leader")
	n := &nemesis{Cluster: c, r: rand.New(rand.NewPCG(seed, 1))}
	for version, end := uint64(1), time.Now().Add(span); time.Now().Before(end); version++ {
		c.Submit(fakeTask("shop", "count = 3", fmt.Sprintf(`env = { VERSION = "%d" }`, version),
			"update {\nhealthy_deadline = \"80s\"\nprogress_deadline = \"80s\"\n}")) // one slow start and a pause
		c.Eventually("the deployment ends", 20*time.Minute, func(context.Context) error {
			t.Log(time.Now().Format("04:05.000"), slowDown(n, serverPause))
			time.Sleep(2*time.Second + n.upTo(5*time.Second))
			return c.deployed("shop", version)
		})
	}
	c.same("in the end", before)
	if down := c.logged("marking nodes as down"); down > 0 {
		t.Errorf("nodes were marked as down %d times", down)
	}
	if more := c.logged("this server is the leader") - elections; more > 0 && serverPause == leaderPause {
		t.Errorf("there were %d elections", more)
	}
	n.healQuorum()
	n.heal()
	c.Servers[0].check(pager.awaitClosed())
}

// deployed returns an error while a version rolls out, and fails the test if that goes wrong.
func (c *Cluster) deployed(job string, version uint64) error {
	status, _, err := c.Up().Job(c.t.Context(), job, api.Query{})
	if err != nil {
		return err
	}
	for _, a := range status.Allocations {
		if a.Restarts > 0 || a.Phase == api.PhaseFailed || a.Phase == api.PhaseLost {
			c.t.Fatalf("%s is %s after %d restarts: %s", a.Name, a.Phase, a.Restarts, a.Message)
		}
	}
	d := status.Deployment
	switch {
	case status.Job.Version != version || (d != nil && d.Status == api.DeploymentFailed):
		c.t.Fatalf("the deployment of version %d failed: %+v", version, d)
	case d == nil || d.Version != version || d.Status != api.DeploymentSuccessful:
		return fmt.Errorf("the deployment is %+v", d)
	}
	return nil
}

// logged returns how often the servers have logged a message.
func (c *Cluster) logged(message string) (n int) {
	for _, s := range c.Servers {
		n += strings.Count(s.Output(), message)
	}
	return n
}

// upTo returns a random duration, and often the limit itself.
func (n *nemesis) upTo(limit time.Duration) time.Duration {
	return min(limit, time.Duration(n.r.Int64N(int64(limit)*3/2))).Truncate(time.Millisecond)
}

// slowDown pauses a machine and waits for it, or changes the speed of an engine or a disk.
func (n *nemesis) slowDown(serverPause time.Duration) (what string) {
	all := n.agents()
	a := all[n.r.IntN(len(all))]
	machine, agent := n.upTo(machinePause), n.upTo(agentPause)
	if slices.Contains(n.Servers, a) {
		machine, agent = n.upTo(serverPause), n.upTo(serverPause)
	}
	switch n.r.IntN(6) {
	case 0, 1:
		n.Net.Partition([]string{a.IP})
		time.Sleep(machine)
		n.Net.Partition()
		return fmt.Sprintf("pause the machine %s for %s", a.Name, machine)
	case 2, 3:
		n.Net.Stall(a.IP, agent)
		time.Sleep(agent)
		return fmt.Sprintf("pause the agent %s for %s", a.Name, agent)
	case 4:
		server, d := n.Servers[n.r.IntN(len(n.Servers))], n.upTo(200*time.Millisecond)
		server.machine.writeDelay.Store(int64(d))
		return fmt.Sprintf("%s takes %s for a write", server.Name, d)
	}
	node, d := n.Clients[n.r.IntN(len(n.Clients))], n.upTo(45*time.Second)
	slowEngine(node, d)
	return fmt.Sprintf("%s takes %s for a start or a stop", node.Name, d)
}

// slowEngine makes each start and stop on the node take d.
func slowEngine(node *Agent, d time.Duration) {
	node.Engine.SlowStarts(d)
	node.Engine.Hang(func(op string, _ driver.Key) <-chan struct{} {
		if op != "stop" {
			return nil
		}
		done := make(chan struct{})
		time.AfterFunc(d, func() { close(done) })
		return done
	})
}

func TestFailoverTimes(t *testing.T) {
	limits := map[memnet.Death]time.Duration{memnet.Reset: time.Second, memnet.Blackhole: 4 * time.Second}
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 3, 0)
		for how, limit := range limits {
			var took []time.Duration
			for range 5 {
				old := c.Leader()
				time.Sleep(15*time.Second + rand.N(time.Second))
				elections := c.logged("this server is the leader")
				c.Net.Crash(old.IP, how)
				took = append(took, c.Eventually("a new leader", time.Minute, func(context.Context) error {
					if c.logged("this server is the leader") == elections {
						return fmt.Errorf("still %d elections", elections)
					}
					return nil
				}))
				_ = old.Stop() // errors are expected while disconnected
				old.Return()
			}
			slices.Sort(took)
			if took[len(took)/2] > limit { // A split vote can delay any single one.
				t.Errorf("death %d: failovers took %v, want up to %s", how, took, limit)
			}
		}
	})
}

func TestHungServerDoesNotDelayStopOnClientAfter(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 1, 1)
		c.Submit(fakeTask("web", `disconnect { stop_on_client_after = "5s" }`))
		c.healthy("web", 1, time.Minute)
		c.Net.Stall(c.Servers[0].IP, 20*time.Second)
		time.Sleep(6 * time.Second)
		c.counts("after 6 s without a server", 0)
		time.Sleep(20 * time.Second)
	})
}

// Whatever keeps an instance from being replaced, it goes on when its node returns.
func TestIrreplaceableInstancesOutlastAnOutage(t *testing.T) {
	tier.Slow(t)
	withTables(t, "", func(t *testing.T, c *Cluster, _, table *nodeTable) {
		node := c.Clients[0]
		here := fmt.Sprintf("constraint {\n attribute = \"node.name\"\n value = %q\n}", node.Name)
		jobs := map[string]string{
			"db":       `volume "data" { destination = "/v" }` + "\n" + `port "http" { at = 80 }`,
			"pinned":   "",
			"system":   `type = "system"`,
			"tolerant": `disconnect { lost_after = "1h" }`,
		}
		healthy := func() []string {
			var all []*api.Allocation
			for name := range jobs {
				c.healthy(name, 1, time.Minute)
				all = append(all, c.Runs(name, 1, 0)...)
			}
			table.reaches("db", 1, time.Minute)
			return idsOf(all)
		}
		for name, lines := range jobs {
			c.Submit(fakeTask(name, lines, here))
		}
		before := healthy()
		for outages, restart := range []bool{false, true} {
			c.Net.Partition([]string{node.IP})
			if restart {
				_ = node.Stop() // errors are expected while disconnected
			}
			time.Sleep(2 * time.Minute)
			if down := c.logged("marking nodes as down"); down != outages+1 {
				t.Fatalf("the node was down %d times", down)
			}
			c.Net.Heal()
			if restart {
				node.Start()
			}
			time.Sleep(time.Minute)
			if after := healthy(); !slices.Equal(before, after) {
				t.Errorf("%v ran before outage %d, and %v after it", before, outages, after)
			}
		}
	})
}

func TestPrestartHookOutlastsAnOutage(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 1, 1)
		c.Submit(fakeTask("db", writesToVolume, "prestart \"upgrade\" {\nconfig { run_for = \"3m\" }\n}"))
		time.Sleep(20 * time.Second)
		c.Net.Partition([]string{c.Clients[0].IP})
		time.Sleep(2 * time.Minute)
		c.Net.Heal()
		c.healthy("db", 1, 2*time.Minute) // too soon for a second run
	})
}

// overloaded is a machine that takes eight seconds to react to the first answer on a connection to a server.
type overloaded struct{ host }

func (h overloaded) Dial(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := h.host.Dial(ctx, addr)
	if err == nil && strings.HasSuffix(addr, ":5556") {
		conn = lateReader{conn, time.Now().Add(8 * time.Second)}
	}
	return conn, err
}

type lateReader struct {
	net.Conn
	from time.Time
}

func (r lateReader) Read(p []byte) (int, error) {
	time.Sleep(time.Until(r.from))
	return r.Conn.Read(p)
}

func TestSlowHandshakeGetsThrough(t *testing.T) {
	memnet.Bubble(t, func(t *testing.T) {
		c := New(t, 1, 1)
		c.NodesReady(1, time.Minute)
		node := c.Clients[0]
		node.Crash()
		node.cfg.Network = overloaded{node.cfg.Network.(host)}
		node.Return()
		c.Submit(fakeTask("web"))
		c.healthy("web", 1, time.Minute)
	})
}

func TestSlowStartAfterASlowStopGetsItsOwnTime(t *testing.T) {
	tier.Slow(t)
	withNodes(t, 1, 1, func(t *testing.T, c *Cluster) {
		for version := uint64(1); version <= 2; version++ {
			c.Submit(fakeTask("shop", fmt.Sprintf(`env = { VERSION = "%d" }`, version),
				"update {\norder = \"stop-first\"\nhealthy_deadline = \"80s\"\nprogress_deadline = \"80s\"\n}"))
			c.Eventually("the deployment ends", 10*time.Minute,
				func(context.Context) error { return c.deployed("shop", version) })
			slowEngine(c.Clients[0], time.Minute)
		}
	})
}
