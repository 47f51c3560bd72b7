// Package fingerprint describes the node: its resources, attributes, drivers, devices and volumes.
package fingerprint

import (
	"context"
	"errors"
	"maps"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/api/reason"
	"cube/client/core/driverset"
	"cube/client/core/state"
	"cube/internal/lib/restic"
	"cube/internal/lib/watchdog"
)

// Config holds what a Node needs.
type Config struct {
	Drivers  *driverset.Set
	Log      hclog.Logger
	Saver    *state.Saver // nil if the client has no data directory
	Machine  Machine
	DataDir  string
	Devices  func() ([]api.DeviceGroup, error)     // optional
	Volumes  Volumes                               // optional
	Shared   func() ([]api.SharedDirectory, error) // optional
	Restic   restic.Twin
	Settings Settings      // as of the start
	Interval time.Duration // how often healthy drivers are checked

	// ResticVersion is restic.Version, except in tests.
	ResticVersion func(program string) (string, error)
	// Complete adds what others know to a new description, such as the node's name.
	Complete func(*api.Node)
	// Changed is called when a description has replaced another. It must not block.
	Changed func()
}

// Node keeps the node's description. After DetectMachine, it is safe for concurrent use.
type Node struct {
	cfg        Config
	attributes map[string]string // machine attributes

	// node holds the current description, which is replaced rather than modified in place.
	node           atomic.Pointer[api.Node]
	updatingNode   sync.Mutex    // held while a new description is being built
	findingVolumes sync.Mutex    // serializes volume fingerprinting
	fingerprintNow chan struct{} // wakes up Watch

	mu           sync.Mutex // guards the fields below
	settings     Settings
	total        api.Resources // including the reserved resources
	driverInfos  map[string]api.DriverInfo
	outages      map[string]api.DriverInfo // the drivers whose engine is down
	devices      foundDevices
	volumes      foundVolumes
	orphans      foundOrphans
	lowDisks     []api.LowDisk // replaced, never modified
	specialFiles []string      // replaced, never modified
}

// New returns a Node.
func New(cfg Config) *Node {
	return &Node{cfg: cfg, settings: cfg.Settings, outages: map[string]api.DriverInfo{},
		fingerprintNow: make(chan struct{}, 1)}
}

// Detect builds the first description. The drivers must be open.
func (n *Node) Detect(ctx context.Context) {
	n.fingerprintDevices(true)
	n.FingerprintVolumes()
	ctx, cancel := watchdog.WithTimeout(ctx, fingerprintTimeout)
	defer cancel()
	n.fingerprintDrivers(ctx, true)
}

// RefreshSoon makes Watch check everything at once. It doesn't block.
func (n *Node) RefreshSoon() {
	select {
	case n.fingerprintNow <- struct{}{}:
	default:
	}
}

// ClusterChanged forgets what only held for the drivers of the previous cluster.
func (n *Node) ClusterChanged() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.outages)
	n.orphans.searched = false // Containers from any other cluster are orphans now.
}

// fingerprintTimeout is the timeout for fingerprinting a driver. It is shorter than adoptTimeout so that an
// unresponsive engine can be reported in the first registration.
const fingerprintTimeout = 3 * time.Second

// slowFingerprintTimeout replaces fingerprintTimeout while nothing waits for the node's description.
const slowFingerprintTimeout = 25 * time.Second

// unhealthyFactor is how much more often unhealthy drivers are checked than healthy ones.
const unhealthyFactor = 6

// Watch keeps the node's description up to date until ctx is done, and passes it to register after each round.
// upkeep runs in each round, before the volumes are detected.
func (n *Node) Watch(ctx context.Context, upkeep func(context.Context), register func(*api.Node)) {
	tick := time.NewTicker(max(n.cfg.Interval/unhealthyFactor, time.Millisecond))
	defer tick.Stop()
	for round := 1; ; round++ {
		all := round%unhealthyFactor == 0
		select {
		case <-tick.C:
		case <-n.fingerprintNow:
			all = true
		case <-ctx.Done():
			return
		}
		n.fingerprintDevices(all)
		if all {
			n.fingerprintDisk()
		}
		upkeep(ctx)
		n.FingerprintVolumes()
		n.fingerprintOrphans(ctx)
		n.refreshDrivers(ctx, all)
		if ctx.Err() == nil {
			register(n.Describe())
		}
	}
}

// refreshDrivers fingerprints the drivers, and waits up to slowFingerprintTimeout for them. After fingerprintTimeout, a
// call of RefreshSoon ends the wait, so that a change such as an outage is reported in time.
func (n *Node) refreshDrivers(ctx context.Context, all bool) {
	ctx, cancel := watchdog.WithTimeout(ctx, slowFingerprintTimeout)
	defer cancel()
	slow := time.AfterFunc(fingerprintTimeout, func() {
		select {
		case <-n.fingerprintNow:
			n.RefreshSoon()
			cancel()
		case <-ctx.Done():
		}
	})
	defer slow.Stop()
	n.fingerprintDrivers(ctx, all)
}

// fingerprintDrivers concurrently fingerprints all drivers or only the unhealthy ones, then updates the node's
// description. A driver that doesn't answer in time keeps its previous result, because the runner decides whether
// it hangs.
func (n *Node) fingerprintDrivers(ctx context.Context, all bool) {
	n.mu.Lock()
	list, generation := n.cfg.Drivers.All()
	infos := maps.Clone(n.driverInfos)
	outages := maps.Clone(n.outages)
	n.mu.Unlock()
	if infos == nil {
		infos = map[string]api.DriverInfo{}
	}
	var checks sync.WaitGroup
	var mu sync.Mutex // guards infos
	for _, d := range list {
		mu.Lock()
		latest := infos[d.Name()]
		mu.Unlock()
		if _, down := outages[d.Name()]; down {
			continue
		}
		if latest.Healthy && !all {
			continue
		}
		checks.Go(func() {
			info := d.Fingerprint(ctx)
			healthKnown := latest.Healthy || latest.Fault != ""
			if ctx.Err() != nil && healthKnown {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			infos[d.Name()] = info
		})
	}
	checks.Wait()
	n.mu.Lock()
	if _, current := n.cfg.Drivers.All(); current == generation {
		// Store the results only if the drivers were not replaced during fingerprinting.
		n.driverInfos = infos
	}
	n.mu.Unlock()
	n.Update()
}

// Update builds the node's description from the latest fingerprints.
func (n *Node) Update() {
	// Hold the lock for the entire update so that a stale description cannot overwrite a newer one.
	n.updatingNode.Lock()
	defer n.updatingNode.Unlock()
	n.mu.Lock()
	infos, devices, volumes, orphans := n.driverStatuses(), n.devices, n.volumes, n.orphans
	specialFiles, lowDisks := n.specialFiles, n.lowDisks
	total := n.total
	n.mu.Unlock()
	attributes := maps.Clone(n.attributes)
	if attributes == nil {
		attributes = map[string]string{}
	}
	for name, info := range infos {
		// Keep a driver's attributes if only its disk is full. Instances with constraints on them must not be moved.
		if !info.Healthy && info.Fault != api.FaultFull {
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
	if n.cfg.Saver != nil {
		if err := n.cfg.Saver.LastError(); err != nil {
			attributes["client.trouble"] = string(reason.StateUnsaved.New(err))
		}
	}
	if devices.problem != "" {
		attributes["device.trouble"] = devices.problem
	}
	if volumes.problem != "" {
		attributes["volume.trouble"] = volumes.problem
	}
	if volumes.restic.path != "" {
		attributes[api.AttrRestic] = volumes.restic.path
	}
	if volumes.restic.outdated != "" {
		attributes[api.AttributeOldRestic] = volumes.restic.outdated
	}
	if len(volumes.missing) > 0 {
		attributes[api.AttributeMissingVolumes] = strings.Join(volumes.missing, " ")
	}
	if orphans.problem != "" {
		attributes["container.trouble"] = string(orphans.problem)
	}
	settings := n.Settings()
	node := &api.Node{
		Attributes: attributes, Meta: settings.Meta, Resources: settings.available(total), Access: settings.Access,
		Drivers: infos, Devices: devices.groups, Volumes: volumes.list, Trash: volumes.trash,
		Standbys: volumes.standbys, SharedDirectories: volumes.shared, SpecialFiles: specialFiles, LowDisks: lowDisks,
	}
	n.cfg.Complete(node)
	if old := n.node.Load(); old == nil || !reflect.DeepEqual(old, node) {
		n.node.Store(node)
		if old != nil {
			n.cfg.Changed()
		}
	}
}

// Describe returns the node's description, or nil before Detect. It doesn't block. Callers must not modify it.
func (n *Node) Describe() *api.Node { return n.node.Load() }

// foundDevices is the result of the latest device fingerprint.
type foundDevices struct {
	groups  []api.DeviceGroup
	problem string // which devices are unavailable, and why
}

// fingerprintDevices detects the node's devices. The result is published by the next call to Update. Unless the
// "all" flag is set, detection only runs if the previous attempt reported a problem.
func (n *Node) fingerprintDevices(all bool) {
	n.mu.Lock()
	before := n.devices.problem
	n.mu.Unlock()
	due := all || before != ""
	if n.cfg.Devices == nil || !due {
		return
	}
	var found foundDevices
	var err error
	found.groups, err = n.cfg.Devices()
	if err != nil {
		found.problem = err.Error()
	}
	n.mu.Lock()
	n.devices = found
	n.mu.Unlock()
	if found.problem != "" && found.problem != before {
		n.cfg.Log.Warn("some devices are not available to tasks", "reason", found.problem)
	}
}

// SetOutage tells the servers why a driver's engine is down, or that it is back if cause is nil.
func (n *Node) SetOutage(name string, cause error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.outages, name)
	if cause != nil {
		fault := api.FaultEngine
		if errors.Is(cause, state.ErrDiskStalled) {
			fault = api.FaultDisk
		}
		n.outages[name] = api.DriverInfo{Detected: true, Fault: fault, Reason: cause.Error()}
	}
	n.RefreshSoon()
}

// driverStatuses returns the drivers' fingerprints, except where an outage or a full disk overrides them. The caller
// must hold mu.
func (n *Node) driverStatuses() map[string]api.DriverInfo {
	if len(n.outages)+len(n.lowDisks) == 0 {
		return n.driverInfos
	}
	infos := map[string]api.DriverInfo{}
	for name, info := range n.driverInfos {
		infos[name] = withFullDisks(name, info, n.lowDisks)
	}
	maps.Copy(infos, n.outages)
	return infos
}
