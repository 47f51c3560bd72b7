// Package client implements the part of the agent that runs tasks on the local machine. It maintains a session with one
// server, starts and stops instances through drivers, and reports instance status. See DESIGN.md for the rationale.
package client

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/client/artifact"
	"cube/client/check"
	"cube/client/driver"
	"cube/client/memfile"
	"cube/client/volume"
	"cube/internal/lib/rpc"
)

// Client runs instances on a node. It implements rpc.Worker. Create it with New, then call Run once.
type Client struct {
	cfg         Config // The fields that are also in NodeSettings are guarded by mu.
	log         hclog.Logger
	id          string   // node ID
	incarnation uint64   // random value that changes on every agent start
	dir         *dataDir // nil if Config.Ephemeral is set
	// saved is the state loaded from disk at startup. Client.Run restores this state and then sets the field to nil.
	saved     *savedState
	save      *saver             // nil if Config.Ephemeral is set
	previous  []previousIdentity // The list of previous identities is never modified after the client is created.
	files     *memfile.Store
	artifacts *artifact.Cache // nil if Config.Ephemeral is set
	runner    *runner
	link      *link
	probe     func(context.Context, *api.Check, check.Target) (failure string) // see check.Prober
	meter     meter
	totals    slotTotals
	recorder  recorder
	streams   streams
	shipping  logShipping
	started   chan struct{} // see Client.Started

	attributes map[string]string // machine attributes
	total      api.Resources     // including the reserved resources
	// node holds the current node description, which is replaced rather than modified in place.
	node           atomic.Pointer[api.Node]
	findingVolumes sync.Mutex // serializes volume fingerprinting
	volumeSizes    volume.Sizes
	updatingNode   sync.Mutex // updatingNode is held while a new node description is being built.

	diskBlocked atomic.Pointer[map[string]api.Reason] // by namespace; written by watchDisks

	fingerprintNow chan struct{} // wakes up watchNode

	mu               sync.Mutex // guards the fields below
	driverOwner      driver.Owner
	drivers          []driver.Driver
	driverGeneration int // incremented each time the drivers are recreated
	driverInfos      map[string]api.DriverInfo
	outages          map[string]api.DriverInfo // the drivers whose engine is down
	devices          foundDevices
	volumes          foundVolumes
	orphans          foundOrphans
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
		cfg.Machine = &procMachine{root: "/"}
	}
	if cfg.Logger == nil {
		cfg.Logger = hclog.NewNullLogger()
	}
	c := &Client{cfg: cfg, log: cfg.Logger, incarnation: rand.Uint64(), saved: &savedState{}, probe: check.New().Probe}
	c.fingerprintNow = make(chan struct{}, 1)
	c.outages = map[string]api.DriverInfo{}
	c.started = make(chan struct{})
	c.shipping.target = cfg.Logs
	if err := c.open(); err != nil {
		return nil, err
	}
	c.files = memfile.New(c.id)
	out := newOutbox()
	c.runner = newRunner(c, out, c.save)
	c.link = newLink(c, c.runner, out, c.save, c.saved.Cluster)
	c.driverOwner = driver.Owner{ClusterID: c.saved.Cluster.Cluster, NodeID: c.id}
	if c.save != nil {
		c.save.rewrite = func() { c.runner.post(c.runner.rewriteState) }
	}
	return c, nil
}

func (c *Client) open() error {
	if c.cfg.Ephemeral {
		c.id = newNodeID()
		return nil
	}
	dir, err := openDataDir(c.cfg.DataDir)
	if err != nil {
		return err
	}
	if err := c.openState(dir); err != nil {
		_ = dir.close()
		return err
	}
	c.dir = dir
	c.artifacts = c.openArtifacts()
	return nil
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
		c.streams.running.Wait()
		c.enableLogShipping(false)
		if c.cfg.Dev {
			if err := removeImageVolumes(context.WithoutCancel(ctx), c.imageVolumes()); err != nil {
				c.log.Debug("failed to remove image volumes", "error", err) // the engine may not be running
			}
		}
		err = errors.Join(err, c.closeDrivers())
		stopSaver()
		saving.Wait()
		if c.dir != nil {
			err = errors.Join(err, c.dir.close())
		}
	}()
	base := context.WithoutCancel(ctx)
	if c.save != nil {
		saverCtx, cancel := context.WithCancel(base)
		stopSaver = cancel
		saving.Go(func() {
			if err := c.save.run(saverCtx); err != nil {
				c.log.Error("failed to save client state at shutdown", "error", err)
			}
		})
	}
	if err := c.fingerprintMachine(); err != nil {
		return err
	}
	c.applyNetwork()
	if err := c.makeDrivers(); err != nil {
		return err
	}
	close(c.started)
	c.fingerprintDevices(true)
	c.fingerprintVolumes()
	c.fingerprintDrivers(ctx, func(api.DriverInfo) bool { return true })
	c.runner.restore(c.saved, c.cfg.DecodeJob)
	c.saved = nil
	c.enableLogShipping(true)
	runnerCtx, cancel := context.WithCancel(base)
	stopRunner = cancel
	running.Go(func() { c.runner.run(runnerCtx) })
	if c.owner().ClusterID != "" { // a new node starts its drivers after its first registration
		c.waitForDrivers(ctx, c.startDrivers())
	}
	c.syncPrograms(ctx)
	var watching sync.WaitGroup
	watching.Go(func() { c.watchNode(ctx) })
	if !c.cfg.KeepImages && !c.cfg.Ephemeral {
		watching.Go(func() { c.collectImages(ctx, c.imageStore) })
		watching.Go(func() { c.collectImages(ctx, func() driver.ImageStore { return c.artifacts }) })
	}
	if !c.cfg.Ephemeral {
		watching.Go(func() { c.collectImageVolumes(ctx) })
		watching.Go(func() { c.findImageVolumes(ctx) })
		watching.Go(func() { c.checkImageVolumes(ctx) })
		watching.Go(func() { c.watchDisks(ctx) })
		watching.Go(func() { c.measureVolumes(ctx) })
		watching.Go(func() { c.record(ctx) })
	}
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
	if d := c.runner.drivers[api.DefaultDriver]; d == nil || !d.listed {
		return true
	}
	for _, a := range c.runner.allocs {
		if (a.Driver() == api.DefaultDriver || len(a.Ports()) > 0 || api.TraitsOf(a.Driver()).Sandboxed) && !a.Ended() {
			return true
		}
	}
	return false
}

// FingerprintSoon makes the client check the node's description, and register it if it has changed. It doesn't block.
func (c *Client) FingerprintSoon() { wake(c.fingerprintNow) }

// HasInstances is like HasContainers, but for all drivers that are installed.
func (c *Client) HasInstances() bool {
	for _, a := range c.runner.allocs {
		if !a.Ended() {
			return true
		}
	}
	node := c.describe()
	return node == nil || node.Drivers[api.DefaultDriver].Detected && c.HasContainers()
}
