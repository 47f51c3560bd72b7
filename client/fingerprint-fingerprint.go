package client

import (
	"context"
	"errors"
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
		case <-c.fingerprintNow:
			all = true
		case <-ctx.Done():
			return
		}
		c.fingerprintDevices(all)
		c.releaseHostPaths(ctx)
		c.syncPrograms(ctx)
		c.watchWriters(ctx)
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
	infos, devices, volumes, orphans := c.driverStatuses(), c.devices, c.volumes, c.orphans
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
	if volumes.restic != "" {
		attributes[api.AttrRestic] = volumes.restic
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
		Drivers: infos, Devices: devices.groups, Volumes: volumes.list, Trash: volumes.trash, Access: settings.Access,
		Incarnation: c.incarnation, BootID: c.cfg.BootID, Network: c.link.clusterState().Network,
	}
	if c.cfg.EdgeProcess != nil {
		c.cfg.EdgeProcess.Fingerprint(node)
	}
	if c.cfg.Tunnel != nil {
		c.cfg.Tunnel.Fingerprint(node)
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

// foundDevices is the result of the latest device fingerprint.
type foundDevices struct {
	groups  []api.DeviceGroup
	problem string // which devices are unavailable, and why
}

// fingerprintDevices detects the node's devices. The result is published by the next call to updateNode. Unless the
// "all" flag is set, detection only runs if the previous attempt reported a problem.
func (c *Client) fingerprintDevices(all bool) {
	c.mu.Lock()
	before := c.devices.problem
	c.mu.Unlock()
	if c.cfg.Devices == nil || !all && before == "" {
		return
	}
	var found foundDevices
	var err error
	if found.groups, err = c.cfg.Devices(); err != nil {
		found.problem = err.Error()
	}
	c.mu.Lock()
	c.devices = found
	c.mu.Unlock()
	if found.problem != "" && found.problem != before {
		c.log.Warn("some devices are not available to tasks", "reason", found.problem)
	}
}

// setOutage tells the servers why a driver's engine is down, or that it is back if cause is nil.
func (c *Client) setOutage(name string, cause error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.outages, name)
	if cause != nil {
		fault := api.FaultEngine
		if errors.Is(cause, errDiskStalled) {
			fault = api.FaultDisk
		}
		c.outages[name] = api.DriverInfo{Detected: true, Fault: fault, Reason: cause.Error()}
	}
	wake(c.fingerprintNow)
}

// driverStatuses returns the drivers' fingerprints, except where an outage overrides them. The caller must hold mu.
func (c *Client) driverStatuses() map[string]api.DriverInfo {
	if len(c.outages) == 0 {
		return c.driverInfos
	}
	infos := map[string]api.DriverInfo{}
	maps.Copy(infos, c.driverInfos)
	maps.Copy(infos, c.outages)
	return infos
}
