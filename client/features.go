package client

import (
	"context"
	"path/filepath"
	"sync"

	"cube/client/core/runner"
	"cube/client/driver"
	"cube/client/images/imagegc"
	"cube/client/network"
	"cube/client/operations/diskpressure"
	"cube/client/operations/logs"
	"cube/client/operations/metering"
	"cube/client/security/secrets"
	"cube/client/storage"
	"cube/client/storage/pause"
	"cube/client/workloads/console"
	"cube/client/workloads/health"
	"cube/client/workloads/oomscore"
	"cube/client/workloads/previewgc"
	"cube/client/workloads/shutdown"
)

// features lists the node's features. Each owns its state, and this file connects them to the runner and to each other.
type features struct {
	inputs     *secrets.Manager
	relay      *secrets.Relay
	probes     *health.Checker
	consoles   *console.Service
	pauses     *pause.Manager
	storage    *storage.Service
	network    *network.Connector
	logs       *logs.Reader
	shipping   *logs.Shipping
	logHistory *logs.History
	metering   *metering.Service
	images     *imagegc.Collector
	disks      *diskpressure.Watcher
	scores     *oomscore.Updater
	shutdown   shutdown.Stopper
}

func (c *Client) buildFeatures() {
	cfg := &c.cfg
	if !cfg.Ephemeral {
		c.relay = &secrets.Relay{}
	}
	c.inputs = secrets.New(secrets.Config{Runner: c.runner, Node: c.node, Drivers: c.drivers, Dir: c.dir, Log: c.log,
		Files: c.files, Fetch: c.link.fetchSecrets, RetryDelay: retryDelay, Servers: cfg.Servers, Relay: c.relay})
	c.probes = health.New(health.Config{Node: c.node, Probe: c.runCheck, Redactor: c.inputs.Redactor,
		SensitiveValues: c.inputs.SensitiveValues})
	c.consoles = console.New(console.Config{Runner: c.runner, NodeName: cfg.Name})
	c.pauses = pause.New(pause.Config{Runner: c.runner, Drivers: c.drivers, Log: c.log, Guard: cfg.GuardPause})
	c.storage = storage.New(storage.Config{Runner: c.runner, Node: c.node, NodeName: cfg.Name, Log: c.log,
		Volumes: cfg.Volumes, HostPaths: cfg.HostPaths, Restic: cfg.Restic, Register: c.link.registerIfChanged,
		Redactor: c.inputs.Redactor, HoldWriters: c.pauses.PauseWriters, Rehearsals: c.rehearsalsDir()})
	c.network = network.New(network.Config{Runner: c.runner, Node: c.node, Log: c.log,
		PrivateNetwork: cfg.PrivateNetwork, YieldEdgePorts: cfg.YieldEdgePorts, EdgeChanged: c.FingerprintSoon})
	forLogs := logs.Config{Runner: c.runner, NodeName: cfg.Name, Dir: c.dir, Log: c.log}
	c.logs = logs.NewReader(forLogs)
	c.shipping = logs.NewShipping(forLogs, cfg.Logs)
	c.logHistory = logs.NewHistory(forLogs, cfg.LogLimits)
	c.metering = metering.New(metering.Config{Runner: c.runner, Log: c.log, Machine: cfg.Machine, DataDir: cfg.DataDir,
		TakeTraffic: cfg.TakeTraffic})
	c.images = imagegc.New(imagegc.Config{Log: c.log, Interval: cfg.Tuning.ImageGC, Needed: c.link.neededImages})
	c.disks = diskpressure.New(diskpressure.Config{Runner: c.runner, Node: c.node, Drivers: c.drivers, Log: c.log,
		Dir: c.dir, SpaceOf: cfg.SpaceOf, Reclaim: c.logHistory.Free})
	c.scores = oomscore.New(c.runner)
}

func (c *Client) rehearsalsDir() string {
	if c.dir == nil {
		return ""
	}
	return filepath.Join(c.dir.Path(), "rehearsals")
}

// runnerFeatures returns the features that the runner calls, in the order in which it calls them.
func (c *Client) runnerFeatures() []*runner.Feature {
	return []*runner.Feature{
		c.inputs.Feature(),
		c.probes.Feature(),
		c.consoles.Feature(),
		c.pauses.Feature(),
		c.storage.Feature(),
		c.network.Feature(),
		c.shipping.Feature(),
		c.logHistory.Feature(),
		c.metering.Feature(),
		c.scores.Feature(),
		c.shutdown.Feature(),
		network.SharingFeature(),
		{Retained: c.releaseArtifacts},
	}
}

// startFeatures starts the features' own goroutines, which run until ctx is done. Simulated nodes have none.
func (c *Client) startFeatures(ctx context.Context, running *sync.WaitGroup) {
	if c.cfg.Ephemeral {
		return
	}
	if !c.cfg.KeepImages {
		running.Go(func() { c.images.Run(ctx, c.drivers.ImageStore) })
		running.Go(func() { c.images.Run(ctx, func() driver.ImageStore { return c.artifacts }) })
	}
	running.Go(func() { c.relay.Run(ctx) })
	running.Go(func() { c.disks.Run(ctx) })
	running.Go(func() { c.scores.Run(ctx) })
	running.Go(func() { c.node.MeasureVolumes(ctx) })
	running.Go(func() { c.metering.Record(ctx) })
	running.Go(func() { c.logHistory.Sweep(ctx, c.link.purgedJobs) })
	running.Go(func() { c.logHistory.Watch(ctx) })
	previews := previewgc.Collector{Runner: c.runner, Node: c.node.Describe, Log: c.log, Purged: c.link.purgedJobs}
	running.Go(func() { previews.Run(ctx) })
}

// upkeep runs in each round of fingerprinting.
func (c *Client) upkeep(ctx context.Context) {
	c.storage.ReleaseHostPaths(ctx)
	c.network.SyncPrograms(ctx)
	c.network.SyncWebPorts(ctx)
	c.storage.SweepRehearsals(ctx)
}

// nodeChanged runs when the node's description has changed.
func (c *Client) nodeChanged() { c.runner.Post(c.inputs.CheckTemplates) }

// streaming reports whether closing the session would interrupt a command or a transfer. The node won't switch servers
// voluntarily while this is the case.
func (c *Client) streaming() bool {
	return c.consoles.Active() || c.storage.Active()
}
