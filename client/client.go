// Package client implements the part of the agent that runs tasks on the local machine. It maintains a session with one
// server, and connects it to the runner and to the features in features.go. See DESIGN.md for the rationale.
package client

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/client/core/driverset"
	"cube/client/core/fingerprint"
	"cube/client/core/instance"
	"cube/client/core/outbox"
	"cube/client/core/runner"
	"cube/client/core/state"
	"cube/client/driver"
	"cube/client/images/artifactcache"
	"cube/client/operations/metering"
	"cube/client/security/memfile"
	"cube/client/workloads/health/probe"
	"cube/internal/lib/diskspace"
	"cube/internal/lib/restic"
	"cube/internal/protocol/rpc"
)

// Client runs instances on a node. It implements rpc.Worker. Create it with New, then call Run once.
type Client struct {
	cfg         Config // Meta, Reserved and Access are as of the start; node has the current ones.
	log         hclog.Logger
	id          string        // node ID
	incarnation uint64        // random value that changes on every agent start
	started     chan struct{} // see Client.Started

	dir       *state.Dir // nil if Config.Ephemeral is set, as are the next two
	save      *state.Saver
	artifacts *artifactcache.Cache
	// saved is the state loaded from disk at startup. Client.Run restores this state and then sets the field to nil.
	saved *state.Saved
	files *memfile.Store
	probe func(context.Context, *api.Check, probe.Target) (failure string) // see probe.Prober

	drivers *driverset.Set
	node    *fingerprint.Node
	link    *link
	loop    *runner.Runner
	runner  *runner.Handle
	features
}

var _ rpc.Worker = (*Client)(nil)

// New opens and locks the data directory. It returns an error if another agent is using the directory, or if the
// directory belongs to another node or was written by a newer version of Cube. The caller must call Run, which releases
// all resources.
func New(cfg Config) (*Client, error) {
	if err := cfg.check(); err != nil {
		return nil, err
	}
	cfg.Tuning = cfg.Tuning.withDefaults()
	if cfg.Machine == nil {
		cfg.Machine = fingerprint.ThisMachine()
	}
	if cfg.SpaceOf == nil {
		cfg.SpaceOf = diskspace.Of
	}
	if cfg.ResticVersion == nil {
		cfg.ResticVersion = restic.Version
	}
	if cfg.Logger == nil {
		cfg.Logger = hclog.NewNullLogger()
	}
	opened, err := open(&cfg)
	if err != nil {
		return nil, err
	}
	c := &Client{cfg: cfg, log: cfg.Logger, id: opened.NodeID, incarnation: rand.Uint64(), started: make(chan struct{}),
		dir: opened.Dir, save: opened.Saver, saved: opened.Saved, files: memfile.New(opened.NodeID),
		probe: probe.New().Probe}
	if c.dir != nil {
		c.artifacts = c.openArtifacts()
	}
	c.drivers = driverset.New(driverset.Config{Log: c.log, NewDrivers: cfg.NewDrivers, Previous: opened.Previous,
		Owner: driver.Owner{ClusterID: c.saved.Cluster.Cluster, NodeID: c.id}})
	c.node = fingerprint.New(fingerprint.Config{
		Drivers: c.drivers, Log: c.log, Saver: c.save, Machine: cfg.Machine, DataDir: cfg.DataDir,
		Devices: cfg.Devices, Volumes: cfg.Volumes, Restic: cfg.Restic, Interval: cfg.Tuning.Fingerprint,
		Shared: cfg.Shared, ResticVersion: cfg.ResticVersion,
		Settings: fingerprint.Settings{Meta: cfg.Meta, Reserved: cfg.Reserved, Access: cfg.Access},
		Complete: c.completeNode, Changed: c.nodeChanged,
	})
	out := outbox.New()
	c.link = newLink(c, out, c.save, c.saved.Cluster)
	c.loop = runner.New(runner.Config{
		NodeName: cfg.Name, Node: c.node, Drivers: c.drivers, Outbox: out, Dir: c.dir, Saver: c.save,
		Log: c.log, Dev: cfg.Dev, Starts: cfg.Tuning.Starts,
		DecodeJob: cfg.DecodeJob, Prepare: c.prepareStart, Start: c.startInstance, Probe: c.runCheck,
		Resync: c.link.resync,
	})
	c.runner = c.loop.Handle()
	c.link.runner = c.runner
	c.buildFeatures()
	return c, nil
}

func open(cfg *Config) (state.Opened, error) {
	if cfg.Ephemeral {
		return state.Opened{NodeID: state.NewNodeID(), Saved: &state.Saved{}}, nil
	}
	return state.Open(cfg.DataDir, state.Options{NewIdentity: cfg.NewIdentity, Dev: cfg.Dev, Log: cfg.Logger})
}

// runCheck reads c.probe at each call, because tests replace it after New.
func (c *Client) runCheck(ctx context.Context, spec *api.Check, target probe.Target) string {
	return c.probe(ctx, spec, target)
}

// completeNode adds to the node's description what is configured or known elsewhere.
func (c *Client) completeNode(n *api.Node) {
	n.ID = c.id
	n.Name = c.cfg.Name
	n.Datacenter = c.cfg.Datacenter
	n.Address = c.cfg.Address
	if external := c.cfg.ExternalAddress; external != nil && external() != "" {
		n.Attributes[api.AttributeExternalAddress] = external()
	}
	n.HTTPAddr = c.cfg.HTTPAddr
	if c.cfg.AgentPorts != "" {
		n.Attributes[api.AttributeAgentPorts] = c.cfg.AgentPorts
	}
	n.Version = c.cfg.Version
	n.Incarnation = c.incarnation
	n.Installation = c.cfg.Installation
	n.BootID = c.cfg.BootID
	n.Network = c.link.clusterState().Network
	if c.cfg.EdgeProcess != nil {
		c.cfg.EdgeProcess.Fingerprint(n)
	}
	if c.cfg.Tunnel != nil {
		c.cfg.Tunnel.Fingerprint(n)
	}
}

// rewriteState repopulates state.db after it has been recreated.
func (c *Client) rewriteState() {
	c.runner.Post(func(r *runner.Loop) {
		r.RewriteState()
		c.link.rewrite()
	})
}

// Run runs the client until ctx is done, then returns nil. It returns an error if fingerprinting or driver creation
// fails. Unless Config.Dev is set, instances keep running after Run returns.
func (c *Client) Run(ctx context.Context) (err error) {
	// Shut down each component before the ones it depends on. The order is the server connection, the runner, exec
	// sessions and transfers, log shipping, the drivers, the saver, and finally the data directory lock.
	var saving, running sync.WaitGroup
	stopSaver, stopRunner := func() {}, func() {}
	defer func() {
		stopRunner()
		running.Wait()
		c.consoles.Wait()
		c.storage.Wait()
		c.shipping.Enable(false)
		err = errors.Join(err, c.drivers.Close())
		stopSaver()
		saving.Wait()
		if c.dir != nil {
			err = errors.Join(err, c.dir.Close())
		}
	}()
	base := context.WithoutCancel(ctx)
	if c.save != nil {
		saverCtx, cancel := context.WithCancel(base)
		stopSaver = cancel
		saving.Go(func() {
			if err := c.save.Run(saverCtx, c.rewriteState); err != nil {
				c.log.Error("failed to save client state at shutdown", "error", err)
			}
		})
	}
	if err := c.node.DetectMachine(); err != nil {
		return err
	}
	c.applyNetwork()
	if err := c.drivers.Open(); err != nil {
		return err
	}
	close(c.started)
	c.node.Detect(ctx)
	c.loop.Restore(c.saved)
	c.saved = nil
	c.shipping.Enable(true)
	runnerCtx, cancel := context.WithCancel(base)
	stopRunner = cancel
	running.Go(func() { c.loop.Run(runnerCtx, c.runnerFeatures()...) })
	if c.drivers.Owner().ClusterID != "" { // a new node starts its drivers after its first registration
		c.waitForDrivers(ctx, c.startDrivers())
	}
	c.network.SyncPrograms(ctx)
	var watching sync.WaitGroup
	watching.Go(func() { c.node.Watch(ctx, c.upkeep, c.link.registerIfChanged) })
	c.startFeatures(ctx, &watching)
	c.link.run(ctx)
	watching.Wait()
	return nil
}

// Started returns a channel that is closed once Run has completed all startup steps that can fail.
func (c *Client) Started() <-chan struct{} { return c.started }

// NodeID returns the node's ID as 32 hexadecimal digits. The ID is stable across agent restarts.
func (c *Client) NodeID() string { return c.id }

// Incarnation returns a number that changes each time the agent starts.
func (c *Client) Incarnation() uint64 { return c.incarnation }

// Current returns the current session, or false if the client is not connected to a server. Callers may use the session
// for their own requests.
func (c *Client) Current() (Conn, bool) {
	c.link.mu.Lock()
	defer c.link.mu.Unlock()
	return c.link.conn, c.link.conn != nil
}

// CurrentChanged returns a channel that is closed when the current session changes; see Client.Current.
func (c *Client) CurrentChanged() <-chan struct{} { return c.link.connChanged.Wait() }

// HasContainers reports whether the client may have left containers running, sandboxes, or programs with ports.
// Call it only after Run has returned.
func (c *Client) HasContainers() bool {
	return !c.loop.Listed(api.DefaultDriver) || slices.ContainsFunc(c.loop.Remaining(), func(a instance.State) bool {
		return a.Driver == api.DefaultDriver || len(a.Ports) > 0 || api.TraitsOf(a.Driver).Sandboxed
	})
}

// FingerprintSoon makes the client check the node's description, and register it if it has changed. It doesn't block.
func (c *Client) FingerprintSoon() { c.node.RefreshSoon() }

// HasInstances is like HasContainers, but for all drivers that are installed.
func (c *Client) HasInstances() bool {
	if len(c.loop.Remaining()) > 0 {
		return true
	}
	node := c.node.Describe()
	if node == nil {
		return true
	}
	return node.Drivers[api.DefaultDriver].Detected && c.HasContainers()
}

// InstanceMetrics measures all instances that have not ended; see metering.Service.InstanceMetrics.
func (c *Client) InstanceMetrics(ctx context.Context) ([]metering.InstanceMetrics, error) {
	return c.metering.InstanceMetrics(ctx)
}

// Waiting returns the instances that can't start until the node has reached a server, each with its reason.
func (c *Client) Waiting(ctx context.Context) []string {
	return c.runner.Waiting(ctx)
}

// StopForShutdown stops all instances as their tasks say, because the machine is going down. They start again with the
// next agent. Call it while Run is running.
func (c *Client) StopForShutdown(ctx context.Context) error { return c.shutdown.Run(ctx, c.runner) }
