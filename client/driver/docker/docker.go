// Package docker runs instances as Docker containers. It is the only package that uses the Docker SDK.
//
// The engine is the source of truth. Labels tie a container to its instance, so the driver only has to remember which
// images it has pulled.
package docker

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/versions"
	"github.com/hashicorp/go-hclog"
	lru "github.com/hashicorp/golang-lru/v2"
	"golang.org/x/sync/singleflight"

	"cube/api"
	"cube/api/reason"
	"cube/client/driver"
	"cube/client/driver/transcript"
	"cube/internal/model"
)

// Name is the name of this driver in task files.
const Name = "docker"

const (
	// fingerprintTimeout limits the questions whose answers the driver can do without.
	fingerprintTimeout = 5 * time.Second
)

// Config configures New.
type Config struct {
	Owner driver.Owner
	Agent string // Agent identifies the agent even if its node ID changes. If it is empty, no orphans are reported.
	// DataDir holds the list of pulled images and links to saved output. It must not be shared with another driver.
	DataDir string
	Network driver.PrivateNetwork // If Network is nil, containers join Docker's default network.
	BootID  string                // tells a reboot from a restart of the engine; see api.Node
	Logger  hclog.Logger
}

// Driver is the docker driver. Create it with New.
type Driver struct {
	owner   driver.Owner
	agent   string
	boot    string
	text    model.IDText
	archive *transcript.Archive
	log     hclog.Logger
	locks   driver.Locks
	loads   driver.Locks       // by image name
	fills   driver.Locks       // by volume path
	renames driver.Locks       // by container ID; see rename
	usages  driver.Locks       // has one key; see BuildCacheSize
	pulls   singleflight.Group // see pullAhead
	execs   launches
	links   imageLinks
	pulled  *pulledImages
	alias   loopbackAlias
	network privateNetwork
	site    atomic.Pointer[engineSite] // nil until engineSite has asked
	jobs    jobNetworks
	rules   firewallRules
	groups  processGroups

	procs *lru.Cache[string, *firstProcess] // by container ID

	negotiating chan struct{} // acts as a lock during API version negotiation
	negotiated  atomic.Bool
	offered     string                 // the engine's newest API version when it was negotiated; guarded by negotiating
	current     atomic.Pointer[engine] // see engine
	infoFailed  atomic.Bool            // the latest fingerprint has no answer, or none yet

	// These default to callTimeout, pullTimeout and syncInterval. Tests override them.
	call time.Duration
	pull time.Duration
	sync time.Duration

	work sync.WaitGroup // tracks start operations, which may outlive their callers

	closed  context.Context // done when Close no longer waits for the engine
	abandon context.CancelFunc
}

var _ driver.Driver = (*Driver)(nil)

// New returns a driver for the engine at DOCKER_HOST, which defaults to /var/run/docker.sock. It succeeds even if the
// engine is down, in which case Fingerprint reports the problem.
func New(c Config) (*Driver, error) {
	e, err := dial()
	if err != nil {
		return nil, err
	}
	return newDriver(c, e)
}

func newDriver(c Config, e engine) (*Driver, error) {
	archive, err := transcript.OpenArchive(c.DataDir)
	if err != nil {
		return nil, err
	}
	procs, _ := lru.New[string, *firstProcess](maxCachedProcs) // The size is positive.
	log := c.Logger
	if log == nil {
		log = hclog.NewNullLogger()
	}
	closed, abandon := context.WithCancel(context.Background())
	d := &Driver{
		closed: closed, abandon: abandon,
		owner: c.Owner, agent: c.Agent, text: model.NewIDText(c.Owner.ClusterID), archive: archive, log: log,
		boot:        c.BootID,
		rules:       firewallRules{path: filepath.Join(c.DataDir, "firewall-seen")},
		pulled:      loadPulledImages(c.DataDir, log),
		procs:       procs,
		network:     privateNetwork{server: c.Network, started: make(chan struct{}, 1)},
		negotiating: make(chan struct{}, 1), call: callTimeout, pull: pullTimeout, sync: syncInterval,
	}
	d.current.Store(&e)
	return d, nil
}

func (d *Driver) Name() string { return Name }

// CheckOptions validates a task's config block.
func (d *Driver) CheckOptions(options map[string]any) error {
	_, err := parseOptions(options)
	return err
}

// Close waits for canceled Start calls to finish cleaning up, then closes the connections to the engine. Containers
// keep running.
func (d *Driver) Close() error {
	giveUp := time.AfterFunc(callTimeout, d.abandon) // The next agent finds what is left.
	d.work.Wait()
	giveUp.Stop()
	defer d.abandon() // ends pullAhead
	d.releaseNetworks()
	if d.negotiated.Load() {
		d.removeUnusedNetworks(context.Background())
	}
	if err := d.engine().Close(); err != nil {
		return fmt.Errorf("failed to close Docker client: %w", err)
	}
	return nil
}

// Fingerprint reports the engine's health along with the attributes version, api_version, os, cgroup_version,
// storage and runtimes.
func (d *Driver) Fingerprint(ctx context.Context) api.DriverInfo {
	ctx, cancel := d.withTimeout(ctx)
	defer cancel()
	if err := d.negotiate(ctx); err != nil {
		return api.DriverInfo{Reason: err.Error()}
	}
	_ = d.followUpgrade(ctx) // If the engine doesn't answer, the next call fails too.
	d.infoFailed.Store(true)
	info, err := d.engine().Info(ctx)
	d.infoFailed.Store(err != nil)
	if err != nil {
		return api.DriverInfo{Detected: true, Reason: unreachable(d.engine().DaemonHost(), err)}
	}
	found := api.DriverInfo{Detected: true, Attributes: map[string]string{
		"version":        info.ServerVersion,
		"api_version":    d.engine().ClientVersion(),
		"os":             info.OSType,
		"cgroup_version": info.CgroupVersion,
		"storage":        info.Driver,
	}}
	found.Attributes[api.AttributeRuntimes] = strings.Join(slices.Sorted(maps.Keys(info.Runtimes)), ",")
	if hasUsernsRemap(info) {
		found.Attributes[api.AttributeUsernsRemap] = "true"
	}
	if d.network.server != nil {
		site, err := d.engineSite(ctx)
		remote := err == nil && !site.isLocal()
		if remote {
			d.network.server.SetNamesProblem(reason.Unprotected.New(site.remoteBecause))
		}
		if remote || d.isUnfiltered() {
			found.Attributes[api.AttributeUnprotected] = "true"
		}
	}
	if d.isUnfiltered() {
		found.Attributes["trouble"] = string(reason.BridgeIsUnfiltered.New())
	}
	if err := d.checkRules(ctx); err != nil {
		d.log.Debug("failed to look for Docker's firewall rules", "error", err)
	}
	switch {
	case versions.LessThan(d.engine().ClientVersion(), minAPIVersion):
		found.Reason = fmt.Sprintf(
			"Docker Engine %s only supports API %s, but Cube requires %s: upgrade Docker to 19.03 or later",
			info.ServerVersion, d.engine().ClientVersion(), minAPIVersion)
	case info.OSType != "linux":
		found.Reason = fmt.Sprintf("Docker is configured for %s containers, but Cube requires Linux containers",
			info.OSType)
	case d.rules.areLost():
		found.Fault = api.FaultFirewall
		found.Reason = rulesLostText
	default:
		found.Healthy = true
	}
	return found
}

func (d *Driver) inspect(ctx context.Context, id string) (container.InspectResponse, error) {
	ctx, cancel := d.withTimeout(ctx)
	defer cancel()
	return d.engine().ContainerInspect(ctx, id)
}

// list returns the owner's containers, including stopped ones.
func (d *Driver) list(ctx context.Context, more ...filters.KeyValuePair) ([]container.Summary, error) {
	ctx, cancel := d.withTimeout(ctx)
	defer cancel()
	all, err := d.engine().ContainerList(ctx, container.ListOptions{All: true, Filters: d.ownFilters(more...)})
	if err != nil {
		return nil, fmt.Errorf("failed to list containers: %w", err)
	}
	return all, nil
}
