package cubetest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"cube/agent"
	"cube/agent/config"
	"cube/api"
	"cube/api/rest"
	"cube/client"
	"cube/client/driver"
	"cube/client/driver/fake"
	"cube/internal/model"
	"cube/internal/protocol/identity"
	"cube/internal/test/memnet"
	"cube/internal/test/waittest"
)

// Cluster is an in-process test cluster. Server addresses start at 10.0.0.1 and client addresses at 10.0.1.1. Its
// methods must be called from the test goroutine.
type Cluster struct {
	Net     *memnet.Network
	Servers []*Agent
	Clients []*Agent

	t            *testing.T
	stateChecker *stateChecker
	bootstrapKey string // path of the key file
	quiet        bool   // a failure doesn't print the agents' logs

	dir      string                           // holds the data directories of added
	added    []*Server                        // from StartServer
	nodeKeys map[string]*identity.Credentials // of FakeNodes, by ID
}

// Agent is a cluster member, which may be running or stopped.
type Agent struct {
	Name   string
	IP     string
	Engine *fake.Engine // Engine runs the client's instances. Like Docker, it keeps running when the agent stops.
	Disk   Disk

	t      *testing.T
	net    *memnet.Network
	cfg    config.Config
	log    *log
	cancel context.CancelFunc // nil while the agent is stopped
	ended  chan error
	boots  int // how often the machine has crashed

	machine  machine
	current  atomic.Pointer[agent.Agent] // its latest run
	settings api.Settings                // those that newNotifyCluster gives its cluster
	started  func(*agent.Agent)          // optional; called before each run
}

// New starts a cluster that is stopped automatically when the test ends. It must be called inside a synctest bubble and
// does not wait for a leader.
func New(t *testing.T, servers, clients int) *Cluster {
	t.Helper()
	c := newCluster(t)
	dir := c.newDir()
	for i := 1; i <= servers; i++ {
		a := c.agent(dir, fmt.Sprintf("s%d", i), fmt.Sprintf("10.0.0.%d", i))
		c.enableServer(a, servers)
		c.Servers = append(c.Servers, a)
	}
	for i := 1; i <= clients; i++ {
		a := c.agent(dir, fmt.Sprintf("n%d", i), fmt.Sprintf("10.0.1.%d", i))
		a.enableClient()
		c.Clients = append(c.Clients, a)
	}
	c.start()
	return c
}

// NewBoth is like New, but each server also runs a client.
func NewBoth(t *testing.T, both, clients int) *Cluster {
	t.Helper()
	c := newCluster(t)
	dir := c.newDir()
	for i := 1; i <= both+clients; i++ {
		a := c.agent(dir, fmt.Sprintf("b%d", i), fmt.Sprintf("10.0.0.%d", i))
		if i <= both {
			c.enableServer(a, both)
			c.Servers = append(c.Servers, a)
		}
		a.enableClient()
		c.Clients = append(c.Clients, a)
	}
	c.start()
	return c
}

// AddRemoteClient starts a client on a machine of its own. It waits to be accepted.
func (c *Cluster) AddRemoteClient() *Agent {
	i := len(c.Clients) + 1
	a := c.agent(c.newDir(), fmt.Sprintf("n%d", i), fmt.Sprintf("10.0.1.%d", i))
	a.enableClient()
	a.cfg.Network = host{Host: c.Net.Host(a.IP), remote: true}
	c.Clients = append(c.Clients, a)
	a.Start()
	return a
}

func newCluster(t *testing.T) *Cluster {
	dir := newDataDir(t)
	key := filepath.Join(dir, "bootstrap-key")
	if err := os.WriteFile(key, []byte("a bootstrap key for tests"), 0o600); err != nil {
		t.Fatal(err)
	}
	return &Cluster{Net: memnet.New(1), t: t, stateChecker: newStateChecker(), bootstrapKey: key, dir: dir,
		nodeKeys: map[string]*identity.Credentials{}}
}

// agent returns an agent that has no role enabled yet.
func (c *Cluster) agent(dir, name, ip string) *Agent {
	a := &Agent{Name: name, IP: ip, t: c.t, net: c.Net, log: &log{}}
	a.cfg = config.Config{
		Join: []string{"10.0.0.1", "10.0.0.2"}, LogLevel: "debug", Name: name, Bind: ip, HTTP: ip + ":5555",
		DataDir: filepath.Join(dir, name), Network: host{Host: c.Net.Host(ip)}, NoSync: true,
		HardwareID: "first at " + ip,
		// The real machine's disk and memory must not become problems of the simulated ones.
		MeasureHost: func(context.Context, model.HostQuery) model.HostFacts {
			return model.HostFacts{BootID: name}
		},
		MachineNetworks: func() model.MachineNetworks { return nil },
	}
	return a
}

func (c *Cluster) enableServer(a *Agent, expect int) {
	a.cfg.Server = config.Server{Enabled: true, BootstrapExpect: expect,
		AfterApply: c.stateChecker.forServer(a.Name)}
	a.cfg.Server.Faults.ClockSkew = a.machine.clockSkew
	a.cfg.Server.Faults.BeforeWrite = a.machine.awaitDisk
	a.cfg.Server.Faults.NoSync = true // A simulated crash doesn't lose the kernel's cache.
	a.cfg.Server.BootstrapKeyFile = c.bootstrapKey
	if expect == 1 {
		a.cfg.Join = nil // A server with -join waits for an existing cluster.
	}
}

func (a *Agent) enableClient() {
	a.Engine = fake.NewEngine()
	a.cfg.Client = config.Client{Enabled: true, Drivers: a.drivers,
		Customize: func(cfg *client.Config) {
			cfg.BootID = fmt.Sprint(a.boots)
			cfg.SpaceOf = a.Disk.space
			cfg.ResticVersion = func(string) (string, error) { return "restic " + api.MinResticVersion, nil }
		}}
}

func (c *Cluster) start() {
	for _, a := range c.agents() {
		a.Start()
	}
	c.t.Cleanup(c.close)
}

// agents returns all agents without duplicates, servers first.
func (c *Cluster) agents() []*Agent {
	all := slices.Clone(c.Servers)
	for _, a := range c.Clients {
		if !slices.Contains(all, a) {
			all = append(all, a)
		}
	}
	return all
}

func (c *Cluster) close() {
	all := c.agents()
	slices.Reverse(all) // clients first
	for _, a := range all {
		c.finish(a)
	}
	violations, compared := c.stateChecker.report()
	for _, f := range violations {
		c.t.Error(f)
	}
	if len(c.Servers) > 1 && compared == 0 {
		c.t.Error("server states were never compared")
	}
	c.Net.Close()
}

// finish stops an agent at the end of the test.
func (c *Cluster) finish(a *Agent) {
	a.ResumeDisk()
	if err := a.Stop(); err != nil {
		c.t.Errorf("%s: %v", a.Name, err)
	}
	if c.t.Failed() && !c.quiet {
		c.t.Logf("log of %s:\n%s", a.Name, a.log)
	}
}

func (a *Agent) drivers(owner driver.Owner) ([]driver.Driver, error) {
	return []driver.Driver{onDisk{a.Engine.Driver(owner), &a.Disk}}, nil
}

// Instances returns the number of instances running on the client's machine. It works even while the agent is stopped.
func (a *Agent) Instances() int {
	_, running := a.Engine.Count()
	return running
}

// Start starts the agent with its existing data directory.
func (a *Agent) Start() {
	a.t.Helper()
	if err := a.TryStart(); err != nil {
		a.t.Fatalf("start %s: %v", a.Name, err)
	}
}

// TryStart is like Start, but returns the error. If the machine is held back as a possible copy, Stop returns it.
func (a *Agent) TryStart() (err error) {
	cfg, started := a.cfg, a.started
	open := func() (*agent.Agent, error) {
		running, err := agent.New(cfg, a.log)
		a.current.Store(running)
		if err == nil && started != nil {
			started(running)
		}
		return running, err
	}
	var running *agent.Agent
	if agent.NewCopyCheck(cfg, a.log) == nil {
		running, err = open()
		if err != nil {
			return err
		}
	}
	ctx, cancel := context.WithCancel(context.Background())
	a.cancel, a.ended = cancel, make(chan error, 1)
	go func() { a.ended <- a.run(ctx, cfg, running, open) }() // Agent.Stop waits for this goroutine to exit.
	return nil
}

// run does what 'cube agent' does. running is nil if the machine has yet to pass the check for copies.
func (a *Agent) run(ctx context.Context, cfg config.Config, running *agent.Agent,
	open func() (*agent.Agent, error)) (err error) {
	for {
		if running != nil {
			if err := running.Run(ctx); !errors.Is(err, agent.ErrCopy) && !errors.Is(err, agent.ErrRebuild) {
				return err
			}
		}
		if check := agent.NewCopyCheck(cfg, a.log); check != nil {
			if err := check.Run(ctx); err != nil && ctx.Err() == nil {
				return err
			}
		}
		if ctx.Err() != nil {
			return nil
		}
		running, err = open()
		if err != nil {
			return err
		}
	}
}

// Stop stops the agent gracefully. It is a no-op if the agent is already stopped.
func (a *Agent) Stop() error {
	if a.cancel == nil {
		return nil
	}
	a.cancel()
	a.cancel = nil
	return <-a.ended
}

// Crash disconnects the agent from the network and then stops it, so that it cannot leave gracefully.
func (a *Agent) Crash() {
	a.net.Crash(a.IP, memnet.Reset)
	// Errors are expected, since the agent is disconnected.
	_ = a.Stop()
	a.boots++
}

// Return restarts a crashed agent.
func (a *Agent) Return() {
	a.t.Helper()
	a.net.Restart(a.IP)
	a.Start()
}

// RestartWith restarts a client with a changed configuration.
func (a *Agent) RestartWith(customize func(*client.Config)) {
	if err := a.Stop(); err != nil {
		a.t.Fatal(err)
	}
	a.cfg.Client.Customize = customize
	a.Start()
}

// Output returns everything that the agent has printed.
func (a *Agent) Output() string { return a.log.String() }

// Running reports whether the agent is running.
func (a *Agent) Running() bool { return a.cancel != nil }

// ServerID returns the server ID stored in the agent's data directory.
func (a *Agent) ServerID() string {
	a.t.Helper()
	c, err := identity.Open(filepath.Join(a.cfg.DataDir, "server"), api.RoleServer, "")
	if err != nil {
		a.t.Fatal(err)
	}
	return c.Self().ID
}

// DataDir returns the agent's data directory.
func (a *Agent) DataDir() string { return a.cfg.DataDir }

// Wipe deletes the agent's data directory. The agent must be stopped.
func (a *Agent) Wipe() {
	a.t.Helper()
	if err := os.RemoveAll(a.cfg.DataDir); err != nil {
		a.t.Fatal(err)
	}
}

// API returns a client for the agent's HTTP API. It connects from the agent's own host.
func (a *Agent) API() *rest.Client {
	return rest.NewTransportClient(&http.Transport{DisableKeepAlives: true, DialContext: a.dialAPI})
}

// Up returns an API client for the first running server.
func (c *Cluster) Up() *rest.Client {
	c.t.Helper()
	for _, s := range c.Servers {
		if s.Running() {
			return s.API()
		}
	}
	c.t.Fatal("no running server")
	return nil
}

// Leader waits for a running server to become the leader and returns that server.
func (c *Cluster) Leader() *Agent {
	c.t.Helper()
	var found *Agent
	c.Eventually("a leader", 30*time.Second, func(ctx context.Context) error {
		for _, s := range c.Servers {
			if !s.Running() {
				continue
			}
			h, err := s.API().Health(ctx)
			if err == nil && h.Leading {
				found = s
				return nil
			}
		}
		return errors.New("no leader")
	})
	return found
}

// Submit submits HCL source and fails the test if it is invalid.
func (c *Cluster) Submit(source string) *api.Registered {
	c.t.Helper()
	var r *api.Registered
	c.Eventually("submit", 30*time.Second, func(ctx context.Context) (err error) {
		r, err = c.Up().RegisterJobs(ctx, api.Submission{Source: source, FileName: "test.hcl"}, api.WriteMeta{})
		if api.CodeOf(err) == api.CodeInvalid {
			c.t.Fatal(err)
		}
		return err
	})
	return r
}

// Runs waits until both the servers and the engines report the given number of running instances for the job.
func (c *Cluster) Runs(job string, want int, within time.Duration) []*api.Allocation {
	c.t.Helper()
	var running []*api.Allocation
	c.Eventually(fmt.Sprintf("%d running instances of %s", want, job), within, func(ctx context.Context) error {
		allocs, _, err := c.Up().JobAllocations(ctx, job, api.Query{})
		if err != nil {
			return err
		}
		running = nil
		for _, a := range allocs {
			if a.Phase == api.PhaseRunning && a.Desired == api.DesiredRun {
				running = append(running, a)
			}
		}
		engines := 0
		for _, n := range c.Clients {
			engines += n.Instances()
		}
		if len(running) != want || engines < want {
			return fmt.Errorf("servers report %d instances, engines report %d", len(running),
				engines)
		}
		return nil
	})
	return running
}

// NodesReady waits until the given number of nodes are ready and connected.
func (c *Cluster) NodesReady(want int, within time.Duration) {
	c.t.Helper()
	c.Eventually(fmt.Sprintf("%d ready nodes", want), within, func(ctx context.Context) error {
		nodes, _, err := c.Up().ListNodes(ctx, api.Query{})
		if err != nil {
			return err
		}
		ready := 0
		for _, n := range nodes {
			if n.Ready() && n.Connected {
				ready++
			}
		}
		if ready != want {
			return fmt.Errorf("%d of %d are ready", ready, len(nodes))
		}
		return nil
	})
}

// Eventually is waittest.Eventually for checks that send requests. Each attempt gets ten seconds.
func (c *Cluster) Eventually(what string, within time.Duration, check func(context.Context) error) time.Duration {
	c.t.Helper()
	return waittest.Eventually(c.t, what, within, func() error {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		return check(ctx)
	})
}

// log captures an agent's output.
type log struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *log) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *log) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}
