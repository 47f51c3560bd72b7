// Package doctor collects the facts about a node that 'cube operator doctor' checks on the leader.
package doctor

import (
	"context"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/client/core/driverset"
	"cube/client/core/fingerprint"
	"cube/client/driver"
	"cube/client/operations/diskpressure"
	"cube/client/operations/logs"
	"cube/internal/model"
)

// engineFactsTimeout is the timeout for calls to the container engine and to registries. The server's timeout is twice
// as long, so the other facts are still reported if the engine hangs.
const engineFactsTimeout = 5 * time.Second

// Collector asks the parts of the node. It is safe for concurrent use.
type Collector struct {
	Node     *fingerprint.Node
	Drivers  *driverset.Set
	Disks    *diskpressure.Watcher
	Shipping *logs.Shipping
	Log      hclog.Logger
	DataDir  string

	Tunnel      Tunnel                                                 // optional
	MeasureHost func(context.Context, model.HostQuery) model.HostFacts // optional
}

// Tunnel tests the paths to other nodes. Its methods must be safe for concurrent use.
type Tunnel interface {
	// Probe contacts the given private addresses, and returns those that don't respond.
	Probe(ctx context.Context, peers []netip.Addr) []netip.Addr
	// ProbeMTU sends them packets of all sizes, and returns the paths that only lose the large ones.
	ProbeMTU(ctx context.Context, peers []netip.Addr) []model.PathMTU
}

// Facts leaves out what it can't find out in time.
func (c *Collector) Facts(ctx context.Context, r *model.FactsRequest) *model.MachineFacts {
	if r.OnlyBuildCache {
		ctx, cancel := context.WithTimeout(ctx, model.BuildCacheTimeout)
		defer cancel()
		return &model.MachineFacts{BuildCache: c.Disks.BuildCacheOnDataDisk(ctx)}
	}
	start := time.Now()
	probed := c.probePeers(ctx, r.Peers)
	facts := &model.MachineFacts{Engine: c.engineFacts(ctx, r.Images[:min(len(r.Images), api.MaxImageChecks)])}
	facts.ImageCopies = c.imageCopies(ctx, r.Unpinned[:min(len(r.Unpinned), api.MaxImageChecks)])
	facts.SilentPeers, facts.SmallPaths = probed()
	facts.LogShipping = c.Shipping.Facts()
	if c.MeasureHost == nil {
		return facts
	}
	elapsed := time.Since(start) // Adjust the host's times as if it had been measured at the start of this call.
	facts.HostFacts = c.MeasureHost(ctx, model.HostQuery{DataDir: c.DataDir})
	facts.Clock = facts.Clock.Add(-elapsed)
	facts.Took += elapsed
	return facts
}

// engineFacts inspects the container engine. It returns nil if there is no engine or the engine doesn't respond. The
// driver's fingerprint reports the reason.
func (c *Collector) engineFacts(ctx context.Context, images []model.JobImage) *model.EngineFacts {
	drivers, _ := c.Drivers.All()
	ctx, cancel := context.WithTimeout(ctx, engineFactsTimeout)
	defer cancel()
	for _, d := range drivers {
		if inspector, ok := d.(driver.EngineInspector); ok {
			facts, err := inspector.EngineFacts(ctx, c.Node.Settings().Access, images)
			if err != nil {
				c.Log.Debug("failed to inspect the container engine", "error", err)
			}
			return facts
		}
	}
	return nil
}

// imageCopies leaves out what the engine doesn't say in time.
func (c *Collector) imageCopies(ctx context.Context, images []model.JobImage) (all []model.ImageCopy) {
	ctx, cancel := context.WithTimeout(ctx, engineFactsTimeout/2)
	defer cancel()
	if resolver := c.Drivers.TagResolver(api.DefaultDriver); resolver != nil {
		for _, use := range images {
			copies, _ := resolver.ImageCopies(ctx, use)
			all = append(all, copies...)
		}
	}
	return all
}

// probePeers starts the probes, and returns a function that waits for their results.
func (c *Collector) probePeers(ctx context.Context, peers []netip.Addr) func() ([]netip.Addr, []model.PathMTU) {
	var silent []netip.Addr
	var small []model.PathMTU
	var probes sync.WaitGroup
	peers = peers[:min(len(peers), api.MaxProbedPeers)]
	if c.Tunnel != nil && len(peers) > 0 {
		probes.Go(func() { silent = c.Tunnel.Probe(ctx, peers) })
		probes.Go(func() { small = c.Tunnel.ProbeMTU(ctx, peers) })
	}
	return func() ([]netip.Addr, []model.PathMTU) {
		probes.Wait()
		return silent, small
	}
}
