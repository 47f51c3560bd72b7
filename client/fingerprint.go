package client

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/internal/lib/restic"
	"cube/internal/lib/signal"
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

// load measures the node's load. It returns nil if the measurement fails.
func (c *Client) load() *api.NodeLoad {
	load, err := c.cfg.Machine.Load(c.cfg.DataDir)
	if err != nil {
		c.log.Debug("failed to measure node load", "error", err)
		return nil
	}
	return load
}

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

// foundVolumes is the result of the latest volume fingerprint.
type foundVolumes struct {
	list    []api.NodeVolume
	trash   []api.TrashedCopy
	restic  string   // the path of the program, if it is installed
	missing []string // configured volumes that are unavailable
	problem string   // which volumes are unavailable, and why
}

// fingerprintVolumes detects the node's volumes. The result is published by the next call to updateNode.
func (c *Client) fingerprintVolumes() {
	if c.cfg.Volumes == nil {
		return
	}
	// Hold the lock for the whole scan so that an older result can't overwrite a newer one.
	c.findingVolumes.Lock()
	defer c.findingVolumes.Unlock()
	var found foundVolumes
	var err error
	if found.list, err = c.cfg.Volumes.Find(); err != nil {
		found.problem = err.Error()
	}
	found.restic, _ = restic.Find(c.cfg.Restic)
	found.trash = c.cfg.Volumes.Trash()
	c.volumeSizes.Fill(found.list)
	found.missing = c.cfg.Volumes.Missing(found.list)
	c.mu.Lock()
	before := c.volumes.problem
	c.volumes = found
	c.mu.Unlock()
	if found.problem != "" && found.problem != before {
		c.log.Warn("some volumes are not available to tasks", "reason", found.problem)
	}
}

// volumeSizeScan is the least time between two measurements of a volume.
const volumeSizeScan = 3 * time.Second

// measureVolumes measures the volumes and tidies their trash until ctx is done. watchNode publishes the results, but
// must not wait for them.
func (c *Client) measureVolumes(ctx context.Context) {
	for signal.Pause(ctx, volumeSizeScan) {
		c.volumeSizes.Measure(ctx, c.describe().Volumes)
		if c.cfg.Volumes == nil {
			continue
		}
		if err := c.cfg.Volumes.TidyTrash(ctx); err != nil {
			c.log.Debug("failed to tidy the trash of volumes, will retry", "error", err)
		}
	}
}

// maxNamedOrphans caps the number of orphans listed by name, to keep the node's description small. The rest are listed
// once the listed orphans have been removed.
const maxNamedOrphans = 20

// fingerprintOrphans looks for containers that the agent started before it lost its data directory. It never stops
// these containers, because they may have the only copy of their data. The result is published by the next call to
// updateNode.
//
// New orphans cannot appear once the node has joined a cluster. If a search comes up empty, later searches are skipped.
func (c *Client) fingerprintOrphans(ctx context.Context) {
	c.mu.Lock()
	drivers, before := c.drivers, c.orphans
	c.mu.Unlock()
	if before.searched && before.problem == "" || len(drivers) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, fingerprintTimeout)
	defer cancel()
	var all []driver.Orphan
	for _, d := range drivers {
		if lister, ok := d.(driver.OrphanLister); ok {
			found, err := lister.Orphans(ctx)
			if err != nil {
				c.log.Debug("failed to look for orphaned containers", "error", err)
				return
			}
			all = append(all, found...)
		}
	}
	all = slices.DeleteFunc(all, func(o driver.Orphan) bool { // removePreviousInstances handles these
		return slices.ContainsFunc(c.previous, func(p previousIdentity) bool { return p.NodeID == o.NodeID })
	})
	problem := describeOrphans(all)
	c.mu.Lock()
	c.orphans = foundOrphans{searched: true, problem: problem}
	c.mu.Unlock()
	if problem != "" && problem != before.problem {
		c.log.Warn(problem)
	}
}

// foundOrphans is the result of the latest successful search for orphans.
type foundOrphans struct {
	searched bool
	problem  string
}

func describeOrphans(all []driver.Orphan) string {
	if len(all) == 0 {
		return ""
	}
	var names, jobs []string
	for _, o := range all[:min(len(all), maxNamedOrphans)] {
		names, jobs = append(names, o.Name), append(jobs, "job "+o.Job)
	}
	slices.Sort(jobs)
	what, which := fmt.Sprintf("%d containers", len(all)), "them"
	switch {
	case len(all) == 1:
		what, which = "1 container", "it"
	case len(all) > len(names):
		which = fmt.Sprintf("the first %d", len(names))
	}
	return fmt.Sprintf("Cube no longer manages %s (%s) started before this node's data directory was reset. "+
		"To remove %s, run this on the node: docker rm -f %s",
		what, strings.Join(slices.Compact(jobs), ", "), which, strings.Join(names, " "))
}
