//go:build !race

// The race detector changes what is allocated.

package cubetest

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"cube/api"
	"cube/client"
	"cube/client/network/edge/table"
	"cube/fsm"
	"cube/internal/test/cost"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

const (
	smallCluster, largeCluster = 3, 24 // nodes; multiples of three, so that none moves to another server
	// costWindow is the length of each measurement. Most intervals divide it, so regular work cancels out.
	costWindow = 4 * time.Minute

	memberListBytes = "bytes sent: lists of members"
)

// TestCost checks the counts in internal/test/cost that don't need Docker, and that none grows with the cluster.
func TestCost(t *testing.T) {
	tier.Slow(t)
	t.Setenv("PATH", "") // Nodes search it for optional programs.
	// What a sync.Pool saves depends on the threads and the collections.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(2 << 30))
	var small, large clusterCost
	memnet.Bubble(t, func(t *testing.T) { small = newMeteredCluster(t).costAt(smallCluster) })
	memnet.Bubble(t, func(t *testing.T) { large = newMeteredCluster(t).costAt(largeCluster) })
	// How the timers line up decides how many points a chart's update has, and how often a session is idle.
	tolerance := cost.Tolerance{Share: 0.1, Slack: 0.5,
		Shares: map[string]float64{"bytes sent: HTTP": 0.3, "requests: ping": 0.5}}
	cost.Check(t, "three idle servers, each minute", small.idleServers, tolerance)
	// Eight times the rows make the trees deeper, and the leader's search for problems looks at each job.
	growth := tolerance
	growth.Shares = maps.Clone(tolerance.Shares)
	growth.Shares["heap: allocations"] = 0.25
	growth.Shares["heap: bytes"] = 0.4
	check := func(section string, small, large cost.Counts) {
		cost.Check(t, section, small, tolerance)
		cost.CheckGrowth(t, section, small, large, growth)
	}
	// Gossip regularly exchanges the whole list of members, so that one grows by design.
	check("one idle node, each minute", small.idleNode, large.idleNode.Without(memberListBytes))
	check("one replaced instance", small.plain, large.plain)
	check("one replaced instance with a route and a secret", small.routed, large.routed)
}

type clusterCost struct{ idleServers, idleNode, plain, routed cost.Counts }

// meteredCluster has three servers, and nodes that each bring a job with them. The first node is an edge.
type meteredCluster struct {
	*Cluster
	tap     *wiretap
	leader  *Agent
	version int
}

func newMeteredCluster(t *testing.T) *meteredCluster {
	m := &meteredCluster{Cluster: newCluster(t), tap: &wiretap{servers: map[string]*Agent{}, counts: cost.Counts{}}}
	t.Cleanup(m.Net.Close)
	// The network, the disks and the engines take time. Otherwise, Go's scheduler would decide what shares a batch.
	m.Net.SetLatency(100*time.Microsecond, 0)
	for i := 1; i <= 3; i++ {
		a := m.tappedAgent(fmt.Sprint("s", i), fmt.Sprint("10.0.0.", i))
		m.enableServer(a, 3)
		a.cfg.Server.AfterApply = nil // It reads the whole state.
		a.machine.writeDelay.Store(int64(time.Millisecond))
		m.Servers = append(m.Servers, a)
		m.tap.servers[a.IP+":5556"] = a
	}
	for _, a := range m.Servers {
		a.Start()
	}
	time.Sleep(2 * time.Minute)
	m.leader = m.Leader()
	_, err := m.Up().SetSecret(t.Context(), "key", []byte("a value"), api.WriteMeta{})
	m.leader.check(err)
	time.Sleep(time.Minute)
	return m
}

func (m *meteredCluster) tappedAgent(name, ip string) *Agent {
	a := m.agent(m.dir, name, ip)
	a.cfg.LogLevel = "info"
	a.cfg.Network = tappedHost{host{Host: m.Net.Host(ip)}, m.tap, a}
	m.t.Cleanup(func() { m.finish(a) })
	return a
}

func (m *meteredCluster) addNode() {
	i := len(m.Clients)
	a := m.tappedAgent(fmt.Sprint("n", 10+i), fmt.Sprint("10.0.1.", 10+i))
	a.enableClient()
	a.Engine.SlowStarts(300 * time.Millisecond)
	a.Engine.SlowAnswers(10 * time.Millisecond)
	routes := &nodeTable{Table: table.New(i == 0), c: m.Cluster, edge: i == 0}
	// The leader's own nodes need fewer messages, so chance must choose neither the server nor the node.
	server := m.Servers[(slices.Index(m.Servers, m.leader)+1+i)%3]
	a.cfg.Client.Meta = map[string]string{"measured": fmt.Sprint(i < 2)}
	customize := a.cfg.Client.Customize
	a.cfg.Client.Customize = func(cfg *client.Config) {
		customize(cfg)
		cfg.Machine = steadyMachine{}
		cfg.Servers = func() []string { return []string{server.IP + ":5556"} }
		cfg.Edge, cfg.EdgeProcess = routes, routes
		cfg.Outcomes = &routes.Outcomes
	}
	m.Clients = append(m.Clients, a)
	a.Start()
	m.NodesReady(i+1, time.Minute)
	m.submit(fakeTask("idle-"+a.Name, `port "http" { at = 80 }`))
}

func (m *meteredCluster) submit(source string) {
	_, err := m.leader.API().RegisterJobs(m.t.Context(), api.Submission{Source: source, FileName: "test.hcl"},
		api.WriteMeta{})
	m.leader.check(err)
}

// costAt grows the cluster and measures it.
func (m *meteredCluster) costAt(nodes int) clusterCost {
	servers := m.measure(func() {})
	for len(m.Clients) < nodes {
		m.addNode()
	}
	const count, updates = 8, 8
	const common = `
		constraint {
			attribute = "meta.measured"
			value     = "true"
		}
		update {
			max_parallel     = 1
			min_healthy_time = "1s"
		}
	`
	plain := func() {
		m.version++
		m.submit(fakeTask("plain", fmt.Sprint("count = ", count), `port "http" { at = 80 }`, common,
			fmt.Sprintf(`env = { V = "%d" }`, m.version)))
	}
	routed := func() {
		m.version++
		m.submit(routedTask("routed", count, common+fmt.Sprintf(`env = { V = "%d", K = secret("key") }`, m.version)))
	}
	plain()
	routed()
	time.Sleep(2 * time.Minute)
	idle := m.measure(func() {})
	replace := func(update func()) cost.Counts {
		busy := m.measure(func() {
			for range updates {
				update()
				time.Sleep(costWindow / updates)
			}
		})
		m.checkDeployments()
		// The idle cluster's noise would drown these bytes, and a busy session needs fewer pings.
		return busy.Minus(idle).Per(count*updates).
			Without("bytes sent: gossip", "bytes sent: HTTP", memberListBytes, "requests: ping")
	}
	// Raft's timers are random. What a node adds to its traffic shows in the log.
	node := idle.Minus(servers).Per(float64(nodes)*costWindow.Minutes()).Without("bytes sent: Raft", "messages: Raft")
	return clusterCost{servers.Per(costWindow.Minutes()), node, replace(plain), replace(routed)}
}

// checkDeployments makes sure that each update had the time to replace all instances.
func (m *meteredCluster) checkDeployments() {
	all, _, err := m.leader.API().ListDeployments(m.t.Context(), api.Query{})
	m.leader.check(err)
	for _, d := range all {
		if d.Status != api.DeploymentSuccessful {
			m.t.Fatalf("a deployment is %s: %+v", d.Status, d)
		}
	}
}

// measure returns what the whole cluster does in a window that begins with work.
func (m *meteredCluster) measure(work func()) cost.Counts {
	before := m.total()
	end := time.Now().Add(costWindow)
	var first, last runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&first)
	work()
	time.Sleep(time.Until(end))
	runtime.ReadMemStats(&last)
	counts := m.total().Minus(before)
	counts["heap: allocations"] = float64(last.Mallocs - first.Mallocs)
	counts["heap: bytes"] = float64(last.TotalAlloc - first.TotalAlloc)
	return counts
}

// total returns what has been sent and stored so far.
func (m *meteredCluster) total() cost.Counts {
	synctest.Wait() // No file changes while all agents are blocked.
	counts := m.tap.total()
	for _, a := range m.Servers {
		counts["disk commits: servers"] += m.commits(a, "server/raft.db")
	}
	for _, a := range m.Clients {
		counts["disk commits: nodes"] += m.commits(a, "client/state.db")
	}
	store, err := raftboltdb.NewBoltStore(m.unlockedCopy(m.leader, "server/raft.db"))
	m.leader.check(err)
	defer store.Close()
	last, err := store.LastIndex()
	m.leader.check(err)
	for i := range last {
		var entry raft.Log
		m.leader.check(store.GetLog(i+1, &entry))
		kind := entry.Type.String()
		if entry.Type == raft.LogCommand {
			command, err := fsm.Decode(entry.Data)
			m.leader.check(err)
			kind = command.Kind.String()
		}
		counts["log entries: "+kind]++
		counts["log bytes"] += float64(len(entry.Data))
	}
	return counts
}

// commits returns the number of transactions in one of an agent's databases. Each takes two syncs.
func (m *meteredCluster) commits(a *Agent, file string) float64 {
	db, err := bbolt.Open(m.unlockedCopy(a, file), 0, &bbolt.Options{ReadOnly: true})
	a.check(err)
	defer db.Close()
	tx, err := db.Begin(false)
	a.check(err)
	defer tx.Rollback()
	return float64(tx.ID())
}

func (m *meteredCluster) unlockedCopy(a *Agent, file string) string {
	data, err := os.ReadFile(filepath.Join(a.DataDir(), file))
	a.check(err)
	path := filepath.Join(m.dir, "copy.db")
	a.check(os.WriteFile(path, data, 0o600))
	return path
}
