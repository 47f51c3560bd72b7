package client

import (
	"context"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/internal/model"
)

// engineFactsTimeout is the timeout for calls to the container engine and to registries. The server's timeout is twice
// as long, so the other facts are still reported if the engine hangs.
const engineFactsTimeout = 5 * time.Second

// Facts implements rpc.Worker.
func (c *Client) Facts(ctx context.Context, r *model.FactsRequest) (*model.MachineFacts, error) {
	if r.OnlyBuildCache {
		ctx, cancel := context.WithTimeout(ctx, model.BuildCacheTimeout)
		defer cancel()
		return &model.MachineFacts{BuildCache: c.disks.BuildCacheOnDataDisk(ctx)}, nil
	}
	start := time.Now()
	probed := c.probePeers(ctx, r.Peers)
	facts := &model.MachineFacts{Engine: c.engineFacts(ctx, r.Images[:min(len(r.Images), api.MaxImageChecks)])}
	facts.ImageCopies = c.imageCopies(ctx, r.Unpinned[:min(len(r.Unpinned), api.MaxImageChecks)])
	facts.SilentPeers, facts.SmallPaths = probed()
	facts.LogShipping = c.shipping.Facts()
	if c.cfg.MeasureHost == nil {
		return facts, nil
	}
	elapsed := time.Since(start) // Adjust the host's times as if it had been measured at the start of this call.
	facts.HostFacts = c.cfg.MeasureHost(ctx, model.HostQuery{DataDir: c.cfg.DataDir})
	facts.Clock = facts.Clock.Add(-elapsed)
	facts.Took += elapsed
	return facts, nil
}

// engineFacts inspects the container engine. It returns nil if there is no engine or the engine doesn't respond. The
// driver's fingerprint reports the reason.
func (c *Client) engineFacts(ctx context.Context, images []model.JobImage) *model.EngineFacts {
	drivers, _ := c.drivers.All()
	ctx, cancel := context.WithTimeout(ctx, engineFactsTimeout)
	defer cancel()
	for _, d := range drivers {
		if inspector, ok := d.(driver.EngineInspector); ok {
			facts, err := inspector.EngineFacts(ctx, c.node.Settings().Access, images)
			if err != nil {
				c.log.Debug("failed to inspect the container engine", "error", err)
			}
			return facts
		}
	}
	return nil
}

// imageCopies leaves out what the engine doesn't say in time.
func (c *Client) imageCopies(ctx context.Context, images []model.JobImage) (all []model.ImageCopy) {
	ctx, cancel := context.WithTimeout(ctx, engineFactsTimeout/2)
	defer cancel()
	if resolver := c.drivers.TagResolver(api.DefaultDriver); resolver != nil {
		for _, use := range images {
			copies, _ := resolver.ImageCopies(ctx, use)
			all = append(all, copies...)
		}
	}
	return all
}
