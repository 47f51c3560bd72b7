package client

import (
	"context"
	"path/filepath"
	"slices"
	"sync"

	"cube/client/core/link"
	"cube/client/core/runner"
	"cube/client/images"
	"cube/client/network"
	"cube/client/operations/diskpressure"
	"cube/client/operations/doctor"
	"cube/client/operations/logs"
	"cube/client/operations/metering"
	"cube/client/security/memfile"
	"cube/client/security/secrets"
	"cube/client/storage"
	"cube/client/storage/lease"
	"cube/client/storage/pause"
	"cube/client/workloads/console"
	"cube/client/workloads/health"
	"cube/client/workloads/oomscore"
	"cube/client/workloads/previewgc"
	"cube/client/workloads/shutdown"
	"cube/client/workloads/start"
)

// features lists the node's features. Each owns its state, and this file connects them to the runner and to each other.
type features struct {
	images  *images.Service
	network *network.Connector
	// security
	files   *memfile.Store
	secrets *secrets.Manager
	relay   *secrets.Relay
	// storage
	pauses  *pause.Manager
	leases  *lease.Manager
	storage *storage.Service
	// workloads
	starter  start.Starter
	health   *health.Checker
	consoles *console.Service
	scores   *oomscore.Updater
	shutdown shutdown.Stopper
	// operations
	logs       *logs.Reader
	shipping   *logs.Shipping
	logHistory *logs.History
	metering   *metering.Service
	disks      *diskpressure.Watcher
	doctor     doctor.Collector
}

func (c *Client) buildFeatures() {
	cfg := &c.cfg
	c.network = network.New(network.Config{Runner: c.runner, Node: c.node, Log: c.log, Address: cfg.Address,
		PrivateNetwork: cfg.PrivateNetwork, EdgePorts: cfg.EdgeProcess, YieldEdgePorts: cfg.YieldEdgePorts,
		EdgeChanged: c.FingerprintSoon})
	c.images = images.New(images.Config{Node: c.node, Drivers: c.drivers, Dir: c.dir, Log: c.log,
		KeepImages: cfg.KeepImages, Interval: cfg.Tuning.ImageGC, Needed: c.link.NeededImages,
		BorrowNetwork: c.network.Borrow})

	c.files = memfile.New(c.id)
	if !cfg.Ephemeral {
		c.relay = &secrets.Relay{}
	}
	c.secrets = secrets.New(secrets.Config{Runner: c.runner, Node: c.node, Drivers: c.drivers, Dir: c.dir, Log: c.log,
		Files: c.files, Fetch: c.link.FetchSecrets, RetryDelay: link.RetryDelay, Servers: cfg.Servers, Relay: c.relay})

	c.pauses = pause.New(pause.Config{Runner: c.runner, Drivers: c.drivers, Log: c.log, Guard: cfg.GuardPause})
	c.leases = lease.New(lease.Config{Host: cfg.Leases, Dir: lease.Dir(cfg.DataDir), Runner: c.runner, Log: c.log,
		Servers: c.knownServers, Connected: c.link.HasLeader, Changed: c.FingerprintSoon})
	c.storage = storage.New(storage.Config{Runner: c.runner, Node: c.node, NodeName: cfg.Name, Log: c.log,
		Volumes: cfg.Volumes, HostPaths: cfg.HostPaths, Restic: cfg.Restic, Register: c.link.RegisterIfChanged,
		Redactor: c.secrets.Redactor, PauseWriters: c.pauses.PauseWriters, Rehearsals: c.rehearsalsDir()})

	forLogs := logs.Config{Runner: c.runner, NodeName: cfg.Name, Dir: c.dir, Log: c.log}
	c.logs = logs.NewReader(forLogs)
	c.shipping = logs.NewShipping(forLogs, cfg.Logs)
	c.logHistory = logs.NewHistory(forLogs, cfg.LogLimits)
	c.metering = metering.New(metering.Config{Runner: c.runner, Log: c.log, Machine: cfg.Machine, DataDir: cfg.DataDir,
		TakeTraffic: cfg.TakeTraffic})
	c.disks = diskpressure.New(diskpressure.Config{Runner: c.runner, Node: c.node, Drivers: c.drivers, Log: c.log,
		Dir: c.dir, SpaceOf: cfg.SpaceOf, Reclaim: c.logHistory.Free})
	c.doctor = doctor.Collector{Node: c.node, Drivers: c.drivers, Disks: c.disks, Shipping: c.shipping, Log: c.log,
		DataDir: cfg.DataDir, Tunnel: cfg.Tunnel, MeasureHost: cfg.MeasureHost}

	c.starter = start.Starter{NodeName: cfg.Name, Node: c.node, Drivers: c.drivers, Dir: c.dir, Images: c.images,
		Network: c.network, Storage: c.storage, HostPaths: cfg.HostPaths, ImageSource: c.link.ImageSource,
		MakeRoomForConsole: c.disks.MakeRoomForConsole}
	c.health = health.New(health.Config{Node: c.node, Probe: cfg.Probe, Redactor: c.secrets.Redactor,
		SensitiveValues: c.secrets.SensitiveValues})
	c.consoles = console.New(console.Config{Runner: c.runner, NodeName: cfg.Name})
	c.scores = oomscore.New(c.runner)
}

func (c *Client) rehearsalsDir() string {
	if c.dir == nil {
		return ""
	}
	return filepath.Join(c.dir.Path(), "rehearsals")
}

// knownServers returns the addresses from gossip and from the last registration, sorted.
func (c *Client) knownServers() []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(c.cfg.Servers(), c.link.ClusterState().Servers))))
}

// runnerFeatures returns the features that the runner calls, in the order in which it calls them.
func (c *Client) runnerFeatures() []*runner.Feature {
	return []*runner.Feature{
		c.secrets.Feature(),
		c.health.Feature(),
		c.consoles.Feature(),
		c.pauses.Feature(),
		c.leases.Feature(),
		c.storage.Feature(),
		c.network.Feature(),
		c.shipping.Feature(),
		c.logHistory.Feature(),
		c.metering.Feature(),
		c.scores.Feature(),
		c.shutdown.Feature(),
		network.SharingFeature(),
		c.images.Feature(),
	}
}

// startFeatures starts the features' own goroutines, which run until ctx is done. Simulated nodes have none.
func (c *Client) startFeatures(ctx context.Context, running *sync.WaitGroup) {
	if c.cfg.Ephemeral {
		return
	}
	running.Go(func() { c.images.Run(ctx) })
	running.Go(func() { c.relay.Run(ctx) })
	running.Go(func() { c.disks.Run(ctx) })
	running.Go(func() { c.scores.Run(ctx) })
	running.Go(func() { c.leases.Run(ctx) })
	running.Go(func() { c.storage.MeasureVolumes(ctx) })
	running.Go(func() { c.metering.Record(ctx) })
	running.Go(func() { c.logHistory.Sweep(ctx, c.link.PurgedJobs) })
	running.Go(func() { c.logHistory.Watch(ctx) })
	previews := previewgc.Collector{Runner: c.runner, Node: c.node.Describe, Log: c.log, Purged: c.link.PurgedJobs}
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
func (c *Client) nodeChanged() { c.runner.Post(c.secrets.CheckTemplates) }

// streaming implements link.Config.Streaming.
func (c *Client) streaming() bool {
	return c.consoles.Active() || c.storage.Active()
}
