package fleet

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sync/errgroup"

	"cube/agent"
	"cube/agent/join"
	"cube/api"
	"cube/client"
	"cube/client/core/fingerprint"
	"cube/client/core/link"
	"cube/client/driver"
	"cube/client/driver/fake"
	"cube/internal/lib/signal"
	"cube/internal/lib/version"
	"cube/internal/protocol/generation"
	"cube/internal/protocol/identity"
	"cube/internal/protocol/rpc"
)

// machine is the hardware of a simulated node. It has the configured resources and no load.
type machine struct{ node api.Resources }

var _ fingerprint.Machine = machine{}

func (m machine) Fingerprint(string) (map[string]string, api.Resources, error) {
	return map[string]string{"kernel.name": "linux", "kernel.version": "6.12.0", "cpu.arch": "amd64",
		"cpu.cores": fmt.Sprint(m.node.CPU / 1000)}, m.node, nil
}

func (m machine) Load(string) (*api.NodeLoad, error) {
	return &api.NodeLoad{CPUTotal: m.node.CPU, MemoryTotal: m.node.Memory, DiskTotal: m.node.Disk}, nil
}

// nodes holds the simulated nodes in this process. Each is a complete client with its own session and driver.
type nodes struct {
	cfg     Config
	jobs    jobCache
	engines []*fake.Engine
	tunnels []*tunnel
	running errgroup.Group // the clients
	joining chan struct{}  // a semaphore that limits concurrent joins
	left    atomic.Int64   // clients that have stopped

	followers followers
}

// start starts all nodes. They run until ctx is done. Use n.wait to block until they have stopped.
func (n *nodes) start(ctx context.Context) error {
	n.joining = make(chan struct{}, maxJoins)
	for i := range n.cfg.Nodes {
		connector := &agent.Connector{Dial: dial}
		c, engine, err := n.node(ctx, n.cfg.First+i, connector)
		if err != nil {
			return fmt.Errorf("failed to create node %d: %w", n.cfg.First+i, err)
		}
		n.engines = append(n.engines, engine)
		n.running.Go(func() error {
			defer n.left.Add(1)
			defer connector.Wait()
			n.join(ctx, name(n.cfg.First+i), connector.Credentials)
			return c.Run(ctx)
		})
	}
	return nil
}

func (n *nodes) wait() error { return n.running.Wait() }

// maxJoins keeps the fleet below a server's limit on concurrent joins.
const maxJoins = 64

// join gets a certificate for a node. It retries until ctx is done.
func (n *nodes) join(ctx context.Context, name string, c *identity.Credentials) {
	n.joining <- struct{}{}
	defer func() { <-n.joining }()
	j := &join.Joiner{Credentials: c, Name: name, Dial: dial}
	for ctx.Err() == nil {
		err := j.WithInvitation(ctx, n.cfg.Servers, n.cfg.Invitation)
		if err == nil {
			return
		}
		hclog.Default().Warn("failed to join, retrying", "node", name, "error", err)
		signal.Pause(ctx, time.Second)
	}
}

func dial(ctx context.Context, addr string) (net.Conn, error) {
	return (&net.Dialer{}).DialContext(ctx, "tcp", addr)
}

// node creates node number i.
func (n *nodes) node(ctx context.Context, i int, connector *agent.Connector) (*client.Client, *fake.Engine, error) {
	engine := fake.NewEngine()
	logger := hclog.NewNullLogger()
	if i == n.cfg.First {
		// Only one node writes logs. Otherwise, an error that affects every node would fill the disk.
		logger = hclog.Default().Named(name(i))
	}
	address := netip.AddrFrom4([4]byte{10, byte(i >> 16), byte(i >> 8), byte(i)})
	cfg := client.Config{
		Name: name(i), Datacenter: cmp.Or(n.cfg.Datacenter, api.DefaultDatacenter),
		Address: address.String(), Version: version.Number,
		Meta: map[string]string{"class": Class(i, n.cfg.Classes)}, Ephemeral: true, Machine: machine{n.cfg.Node},
		NewDrivers: func(o driver.Owner) ([]driver.Driver, error) {
			return []driver.Driver{withRegistry{engine.Driver(o)}}, nil
		},
		Connect:   n.withCheckIns(ctx, connector, address),
		Servers:   func() []string { return n.cfg.Servers },
		DecodeJob: n.jobs.decode, Tunnel: n.newTunnel(), Logger: logger,
		// Simulated hardware never changes, and checking it causes no traffic. The checks would only take CPU time away
		// from the servers.
		Tuning: client.Tuning{Fingerprint: 24 * time.Hour},
	}
	if n.cfg.Following != nil {
		n.followers.attach(&cfg, n.cfg.Following, i)
	}
	c, err := client.New(cfg)
	if err != nil {
		return nil, nil, err
	}
	connector.Worker = func() http.Handler { return rpc.NewWorkerHandler(c) }
	connector.Credentials, err = identity.New(api.RoleClient, c.NodeID())
	return c, engine, err
}

// withCheckIns returns a client.Config.Connect whose sessions report generations like an agent's, but without a disk.
func (n *nodes) withCheckIns(lifetime context.Context, connector *agent.Connector,
	address netip.Addr) func(context.Context, string, link.Hello) (link.Conn, error) {
	return func(ctx context.Context, addr string, h link.Hello) (link.Conn, error) {
		conn, err := connector.Connect(ctx, addr, h)
		if err != nil {
			return nil, err
		}
		answer, err := agent.CheckIn(ctx, conn, generation.Record{Address: address})
		if err != nil {
			conn.Close()
			return nil, err
		}
		n.running.Go(func() error {
			for {
				claim := generation.Record{Address: address, Generation: answer.Known.Generation + 1}
				answer, _ = agent.CheckIn(lifetime, conn, claim) // The next check-in is the retry.
				select {
				case <-time.After(max(answer.Next, generation.Interval)):
				case <-conn.Done():
					return nil
				case <-lifetime.Done():
					return nil
				}
			}
		})
		return conn, nil
	}
}

func name(i int) string { return fmt.Sprintf("node-%05d", i) }

// Class returns the value of meta.class for node i.
func Class(i, classes int) string { return fmt.Sprintf("class_%d", i%max(1, classes)) }

// count returns the number of instances and how many of them are running.
func (n *nodes) count() (all, running int) {
	for _, e := range n.engines {
		a, r := e.Count()
		all, running = all+a, running+r
	}
	return all, running
}

// jobCache shares decoded job versions among the nodes in this process. Real nodes each keep their own copy, but
// thousands of duplicates would skew the memory measurements. Entries are evicted once no node references them.
type jobCache struct {
	mu      sync.Mutex // guards decoded
	decoded map[[sha256.Size]byte]weak.Pointer[api.Job]
}

func (s *jobCache) decode(body []byte) (*api.Job, error) {
	key := sha256.Sum256(body)
	s.mu.Lock()
	defer s.mu.Unlock()
	if j := s.decoded[key].Value(); j != nil {
		return j, nil
	}
	j, err := rpc.DecodeJob(body)
	if err != nil {
		return nil, err
	}
	if s.decoded == nil {
		s.decoded = map[[sha256.Size]byte]weak.Pointer[api.Job]{}
	}
	s.decoded[key] = weak.Make(j)
	runtime.AddCleanup(j, s.evict, key)
	return j, nil
}

// evict drops an unreferenced job version unless it has since been decoded again.
func (s *jobCache) evict(key [sha256.Size]byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.decoded[key].Value() == nil {
		delete(s.decoded, key)
	}
}
