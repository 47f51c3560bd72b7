// Package client builds the part of the agent that runs tasks on the local machine, and runs it. The folders below this
// one group its packages by subject: driver, core, images, network, security, storage, workloads and operations. Each
// only imports those before it. See DESIGN.md for the rationale.
package client

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/client/core/driverset"
	"cube/client/core/fingerprint"
	"cube/client/core/link"
	"cube/client/core/outbox"
	"cube/client/core/runner"
	"cube/client/core/state"
	"cube/client/driver"
	"cube/client/security/memfile"
	"cube/client/workloads/health/probe"
	"cube/internal/protocol/rpc"
)

// Client runs instances on a node. It implements rpc.Worker. Create it with New, then call Run once.
type Client struct {
	cfg         Config // Meta, Reserved and Access are as of the start; node has the current ones.
	log         hclog.Logger
	id          string        // node ID
	incarnation uint64        // random value that changes on every agent start
	started     chan struct{} // see Client.Started

	shuttingDown atomic.Bool // see Client.StopForShutdown

	dir  *state.Dir // nil if Config.Ephemeral is set, as is the next
	save *state.Saver
	// saved is the state loaded from disk at startup. Client.Run restores this state and then sets the field to nil.
	saved *state.Saved

	drivers *driverset.Set
	node    *fingerprint.Node
	loop    *runner.Runner
	runner  *runner.Handle
	link    *link.Link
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
	cfg.setDefaults()
	opened, err := open(&cfg)
	if err != nil {
		return nil, err
	}
	c := &Client{cfg: cfg, log: cfg.Logger, id: opened.NodeID, incarnation: rand.Uint64(), started: make(chan struct{}),
		dir: opened.Dir, save: opened.Saver, saved: opened.Saved}
	c.buildCore(opened.Previous)
	c.buildFeatures()
	return c, nil
}

func open(cfg *Config) (state.Opened, error) {
	if cfg.Ephemeral {
		return state.Opened{NodeID: state.NewNodeID(), Saved: &state.Saved{}}, nil
	}
	return state.Open(cfg.DataDir, state.Options{NewIdentity: cfg.NewIdentity, Dev: cfg.Dev, Log: cfg.Logger})
}

// buildCore creates what all features use. Its parts call the features, but only once Run has begun.
func (c *Client) buildCore(previous []state.PreviousIdentity) {
	cfg := &c.cfg
	c.drivers = driverset.New(driverset.Config{Log: c.log, NewDrivers: cfg.NewDrivers, Previous: previous,
		Owner: driver.Owner{ClusterID: c.saved.Cluster.Cluster, NodeID: c.id}, RemoveFiles: memfile.RemoveOf})
	forNode := fingerprint.Config{
		Drivers: c.drivers, Log: c.log, Saver: c.save, Machine: cfg.Machine, DataDir: cfg.DataDir,
		Devices: cfg.Devices, Restic: cfg.Restic, Interval: cfg.Tuning.Fingerprint,
		Shared: cfg.Shared, ResticVersion: cfg.ResticVersion,
		Settings: fingerprint.Settings{Meta: cfg.Meta, Reserved: cfg.Reserved, Access: cfg.Access},
		Complete: c.completeNode, Changed: c.nodeChanged,
	}
	if cfg.Volumes != nil {
		forNode.Volumes = cfg.Volumes
	}
	c.node = fingerprint.New(forNode)
	out := outbox.New()
	c.loop = runner.New(runner.Config{
		NodeName: cfg.Name, Node: c.node, Drivers: c.drivers, Outbox: out, Dir: c.dir, Saver: c.save,
		Log: c.log, Dev: cfg.Dev, Starts: cfg.Tuning.Starts, DecodeJob: cfg.DecodeJob,
		Prepare: c.starter.Prepare, Start: c.starter.Start, Resync: func() { c.link.Resync() },
		Probe: func(ctx context.Context, check *api.Check, address string) string {
			return cfg.Probe(ctx, check, probe.Target{Address: address})
		},
	})
	c.runner = c.loop.Handle()
	c.link = link.New(link.Config{
		NodeID: c.id, NodeName: cfg.Name, Incarnation: c.incarnation, Log: c.log,
		Runner: c.runner, Node: c.node, Drivers: c.drivers, Outbox: out, Dir: c.dir, Saver: c.save,
		Load:         func() (*api.NodeLoad, error) { return cfg.Machine.Load(cfg.DataDir) },
		LoadInterval: cfg.Tuning.LoadInterval, Streaming: c.streaming,
		Connect: cfg.Connect, Servers: cfg.Servers, ServersChanged: cfg.ServersChanged, Joined: cfg.Joined,
		RestoredCluster: cfg.RestoredCluster, Edge: cfg.Edge, Tunnel: cfg.Tunnel, SetNetwork: cfg.SetNetwork,
		AwaitRefusals: cfg.AwaitRefusals, Outcomes: cfg.Outcomes,
	}, c.saved.Cluster)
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
	n.Network = c.link.ClusterState().Network
	c.leases.Fingerprint(n)
	if c.cfg.Volumes != nil && n.Attributes[api.AttributeLease] != "" {
		n.Attributes[api.AttributeStandby] = "true"
	}
	if c.shuttingDown.Load() {
		n.Attributes[api.AttributeShuttingDown] = "true"
	}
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
		c.link.Rewrite()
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
	c.link.ApplyNetwork()
	if err := c.drivers.Open(); err != nil {
		return err
	}
	close(c.started)
	heard := time.Now().Add(-c.leases.Open())
	c.node.Detect(ctx)
	c.loop.Restore(c.saved)
	c.saved = nil
	c.shipping.Enable(true)
	runnerCtx, cancel := context.WithCancel(base)
	stopRunner = cancel
	running.Go(func() { c.loop.Run(runnerCtx, c.runnerFeatures()...) })
	c.link.AdoptInstances(ctx)
	c.network.SyncPrograms(ctx)
	var watching sync.WaitGroup
	watching.Go(func() { c.node.Watch(ctx, c.upkeep, c.link.RegisterIfChanged) })
	c.startFeatures(ctx, &watching)
	c.link.Run(ctx, heard)
	watching.Wait()
	return nil
}
