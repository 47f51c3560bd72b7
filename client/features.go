package client

import (
	"context"
	"sync"

	"cube/client/driver"
)

// features lists the node's features. Each owns its state, and this file connects them to the runner and to each other.
type features struct {
	inputs       *inputManager
	probes       *prober
	consoles     *execService
	pauses       *pauseManager
	storage      *storageService
	network      *connector
	logs         *logReader
	shipping     *logShipping
	metering     *meterService
	images       *imageCollector
	imageVolumes *volumeTracker
	disks        *diskWatcher
}

func (c *Client) buildFeatures() {
	cfg := &c.cfg
	c.inputs = newInputs(inputsConfig{Runner: c.runner, Node: c.node, Drivers: c.drivers, Dir: c.dir, Log: c.log,
		Files: c.files, Fetch: c.link.fetchSecrets, RetryDelay: retryDelay})
	c.probes = newProbe(probeConfig{Node: c.node, Probe: c.runCheck, Redactor: c.inputs.redactor})
	c.consoles = newConsole(consoleConfig{Runner: c.runner, NodeName: cfg.Name})
	c.pauses = newPause(pauseConfig{Runner: c.runner, Drivers: c.drivers, Log: c.log, Guard: cfg.GuardPause})
	c.storage = newStorage(storageConfig{Runner: c.runner, Node: c.node, NodeName: cfg.Name, Log: c.log,
		Volumes: cfg.Volumes, HostPaths: cfg.HostPaths, Restic: cfg.Restic, Register: c.link.registerIfChanged,
		Redactor: c.inputs.redactor, HoldWriters: c.pauses.pauseWriters})
	c.network = newNetwork(networkConfig{Runner: c.runner, Node: c.node, Log: c.log,
		PrivateNetwork: cfg.PrivateNetwork})
	forLogs := logsConfig{Runner: c.runner, NodeName: cfg.Name, Dir: c.dir, Log: c.log}
	c.logs = newLogReader(forLogs)
	c.shipping = newLogShipping(forLogs, cfg.Logs)
	c.metering = newMetering(meteringConfig{Runner: c.runner, Log: c.log, Machine: cfg.Machine, DataDir: cfg.DataDir,
		TakeTraffic: cfg.TakeTraffic})
	c.images = newImagegc(imagegcConfig{Log: c.log, Interval: cfg.Tuning.ImageGC, Needed: c.link.neededImages})
	c.imageVolumes = newImagevolume(imagevolumeConfig{Runner: c.runner, Drivers: c.drivers, Log: c.log})
	c.disks = newDiskpressure(diskpressureConfig{Runner: c.runner, Node: c.node, Drivers: c.drivers, Log: c.log,
		Dir: c.dir, SpaceOf: diskSpaceOf})
}

// runnerFeatures returns the features that the runner calls, in the order in which it calls them.
func (c *Client) runnerFeatures() []*feature {
	return []*feature{
		c.inputs.Feature(),
		c.probes.Feature(),
		c.consoles.Feature(),
		c.pauses.Feature(),
		c.storage.Feature(),
		c.shipping.Feature(),
		c.metering.Feature(),
		c.imageVolumes.Feature(),
		{Retained: c.releaseArtifacts},
	}
}

// startFeatures starts the features' own goroutines, which run until ctx is done. Simulated nodes have none.
func (c *Client) startFeatures(ctx context.Context, running *sync.WaitGroup) {
	if c.cfg.Ephemeral {
		return
	}
	if !c.cfg.KeepImages {
		running.Go(func() { c.images.collectImages(ctx, c.drivers.imageStore) })
		running.Go(func() { c.images.collectImages(ctx, func() driver.ImageStore { return c.artifacts }) })
	}
	running.Go(func() { c.imageVolumes.collectImageVolumes(ctx) })
	running.Go(func() { c.imageVolumes.findImageVolumes(ctx) })
	running.Go(func() { c.imageVolumes.checkImageVolumes(ctx) })
	running.Go(func() { c.disks.watchDisks(ctx) })
	running.Go(func() { c.node.measureVolumes(ctx) })
	running.Go(func() { c.metering.record(ctx) })
}

// upkeep runs in each round of fingerprinting.
func (c *Client) upkeep(ctx context.Context) {
	c.storage.releaseHostPaths(ctx)
	c.network.syncPrograms(ctx)
	c.storage.watchWriters(ctx)
}

// nodeChanged runs when the node's description has changed.
func (c *Client) nodeChanged() { c.runner.post(c.inputs.checkTemplates) }

// streaming reports whether closing the session would interrupt a command or a transfer. The node won't switch servers
// voluntarily while this is the case.
func (c *Client) streaming() bool {
	return c.consoles.active() || c.storage.active() || c.runner.migrating()
}
