package client

import (
	"context"
	"maps"
	"reflect"
	"strings"
	"sync"
	"time"

	"cube/api"
)

// fingerprintTimeout is the timeout for fingerprinting a driver. It is shorter than adoptTimeout so that an
// unresponsive engine can be reported in the first registration.
const fingerprintTimeout = 3 * time.Second

// unhealthyFactor is how much more often unhealthy drivers are checked than healthy ones.
const unhealthyFactor = 6

// watchNode keeps the node's description up to date until ctx is done, re-registering the node after each change.
func (c *Client) watchNode(ctx context.Context) {
	tick := time.NewTicker(max(c.cfg.Tuning.Fingerprint/unhealthyFactor, time.Millisecond))
	defer tick.Stop()
	for n := 1; ; n++ {
		all := n%unhealthyFactor == 0
		select {
		case <-tick.C:
		case <-c.settingsChanged:
			all = true
		case <-ctx.Done():
			return
		}
		c.fingerprintDevices(all)
		c.releaseHostPaths(ctx)
		c.fingerprintVolumes()
		c.fingerprintOrphans(ctx)
		c.fingerprintDrivers(ctx, func(i api.DriverInfo) bool { return all || !i.Healthy })
		if ctx.Err() == nil {
			c.link.registerIfChanged(c.describe())
		}
	}
}

// fingerprintDrivers concurrently fingerprints the drivers selected by the given predicate, then updates the node's
// description.
func (c *Client) fingerprintDrivers(ctx context.Context, due func(latest api.DriverInfo) bool) {
	c.mu.Lock()
	list, generation, infos := c.drivers, c.driverGeneration, maps.Clone(c.driverInfos)
	c.mu.Unlock()
	if infos == nil {
		infos = map[string]api.DriverInfo{}
	}
	ctx, cancel := context.WithTimeout(ctx, fingerprintTimeout)
	defer cancel()
	var checks sync.WaitGroup
	var mu sync.Mutex // guards infos
	for _, d := range list {
		mu.Lock()
		latest := infos[d.Name()]
		mu.Unlock()
		if !due(latest) {
			continue
		}
		checks.Go(func() {
			info := d.Fingerprint(ctx)
			mu.Lock()
			defer mu.Unlock()
			infos[d.Name()] = info
		})
	}
	checks.Wait()
	c.mu.Lock()
	if c.driverGeneration == generation {
		// Store the results only if the drivers were not replaced during fingerprinting.
		c.driverInfos = infos
	}
	c.mu.Unlock()
	c.updateNode()
}

// updateNode builds the node's description from the latest fingerprints.
func (c *Client) updateNode() {
	// Hold the lock for the entire update so that a stale description cannot overwrite a newer one.
	c.updatingNode.Lock()
	defer c.updatingNode.Unlock()
	c.mu.Lock()
	infos, devices, volumes, orphans := c.driverInfos, c.devices, c.volumes, c.orphans
	c.mu.Unlock()
	attributes := maps.Clone(c.attributes)
	if attributes == nil {
		attributes = map[string]string{}
	}
	for name, info := range infos {
		if !info.Healthy {
			continue
		}
		attributes["driver."+name] = "true"
		for key, value := range info.Attributes {
			if !strings.HasPrefix(key, "driver.") {
				key = "driver." + name + "." + key
			}
			attributes[key] = value
		}
	}
	if c.save != nil {
		if err := c.save.lastError(); err != nil {
			attributes["client.trouble"] = "failed to save client state: " + err.Error()
		}
	}
	if devices.problem != "" {
		attributes["device.trouble"] = devices.problem
	}
	if volumes.problem != "" {
		attributes["volume.trouble"] = volumes.problem
	}
	if len(volumes.missing) > 0 {
		attributes[api.AttributeMissingVolumes] = strings.Join(volumes.missing, " ")
	}
	if orphans.problem != "" {
		attributes["container.trouble"] = orphans.problem
	}
	settings := c.nodeSettings()
	node := &api.Node{
		ID: c.id, Name: c.cfg.Name, Datacenter: c.cfg.Datacenter, Address: c.cfg.Address, HTTPAddr: c.cfg.HTTPAddr,
		Version: c.cfg.Version, Attributes: attributes, Meta: settings.Meta, Resources: settings.available(c.total),
		Drivers: infos, Devices: devices.groups, Volumes: volumes.list, Access: settings.Access,
		Incarnation: c.incarnation, BootID: c.cfg.BootID,
	}
	if c.cfg.EdgeProcess != nil {
		c.cfg.EdgeProcess.Fingerprint(node)
	}
	if old := c.node.Load(); old == nil || !reflect.DeepEqual(old, node) {
		c.node.Store(node)
		if old != nil {
			c.runner.post(c.runner.checkTemplates)
		}
	}
}

// describe returns the node's description. Callers must not modify it.
func (c *Client) describe() *api.Node { return c.node.Load() }

// load measures the node's load. It returns nil if the measurement fails.
func (c *Client) load() *api.NodeLoad {
	load, err := c.cfg.Machine.Load(c.cfg.DataDir)
	if err != nil {
		c.log.Debug("failed to measure node load", "error", err)
		return nil
	}
	return load
}
