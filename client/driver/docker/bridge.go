package docker

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/api/types/versions"
	"golang.org/x/sync/singleflight"

	"cube/api"
	"cube/client/driver"
)

const (
	optionName = "com.docker.network.bridge.name"
	optionICC  = "com.docker.network.bridge.enable_icc"
	optionMTU  = "com.docker.network.driver.mtu"
)

// privateNetwork tracks the Docker network that the client's containers join. It has the name of its bridge.
type privateNetwork struct {
	server   driver.PrivateNetwork // nil if the agent doesn't manage the machine's network
	bridge   atomic.Pointer[driver.Bridge]
	creating singleflight.Group
	synced   atomic.Bool   // the server has been told about the running containers
	noMount  atomic.Bool   // the engine can't reach the agent's files
	started  chan struct{} // signals that a container has started
	uplinks  uplinks
}

// endpoint is a container's place on the bridge.
type endpoint struct {
	driver.Attachment
	bridge  *driver.Bridge
	ipv6    bool   // the engine assigns Address6
	mtu     int    // what the engine gives the container
	settled func() // see driver.PrivateNetwork.Attach

	jobs []*jobEndpoint // if set, the container is on these networks instead, and bridge may be nil

	// configureEndpoint sets these.
	refusesIPv6 bool
	ownStack    bool // its runtime may not use the kernel's network stack
}

// joinBridge prepares the network for a container. It returns nil if the container gets Docker's default network,
// that of the node or of another container, or none. The error is a driver.StartError.
func (d *Driver) joinBridge(ctx context.Context, c *driver.Config) (*endpoint, error) {
	if c.NetworkOf != "" || api.NetworkModeOf(c.Options) != "" {
		return nil, nil
	}
	e, err := d.newEndpoint(ctx, c)
	if _, ok := errors.AsType[*driver.StartError](err); ok || err == nil {
		return e, d.withPortHolder(ctx, c, err)
	}
	// Match the prefix, because a task can influence the rest of the message.
	if strings.HasPrefix(strings.ToLower(errorText(err)), "failed to setup ip tables") && lacksChain(err) {
		return nil, d.rulesLost()
	}
	return nil, retryableFailure(fmt.Errorf("failed to set up the container's network: %s", d.errorText(err)))
}

// ownBridge returns nil if the node can't have one.
func (d *Driver) ownBridge(ctx context.Context) (*driver.Bridge, error) {
	if d.network.server == nil {
		return nil, nil
	}
	if site, err := d.engineSite(ctx); err != nil || !site.isLocal() {
		return nil, err
	}
	return d.network.server.Bridge(ctx)
}

func (d *Driver) newEndpoint(ctx context.Context, c *driver.Config) (*endpoint, error) {
	if len(c.JobNetworks.Joined) > 0 {
		return d.joinJobNetworks(ctx, c)
	}
	bridge, err := d.ownBridge(ctx)
	if bridge == nil || err != nil {
		return nil, err
	}
	result, err, _ := d.network.creating.Do(bridge.Subnet.String(), func() (any, error) {
		// Ignore the caller's cancellation because other Start calls may be waiting for the result.
		ctx, cancel := d.withTimeout(context.WithoutCancel(ctx))
		defer cancel()
		if !d.network.synced.Load() {
			if _, err := d.syncMembers(ctx); err != nil {
				return nil, err
			}
		}
		return d.ensureNetwork(ctx, bridge)
	})
	if err != nil {
		return nil, err
	}
	d.network.bridge.Store(bridge)
	found := result.(network.Inspect)
	var taken []netip.Addr // includes the containers that an earlier client has left behind
	for _, other := range found.Containers {
		address, _ := netip.ParsePrefix(other.IPv4Address)
		taken = append(taken, address.Addr())
	}
	m := c.Member(c.Key)
	m.Container = true
	m.NamesOf = cmp.Or(c.NamesOf, c.Job)
	e := &endpoint{bridge: bridge, ipv6: hasSubnet(found, bridge.Subnet6), mtu: mtuOf(found)}
	e.Attachment, e.settled, err = d.network.server.Attach(ctx, m, taken)
	if err != nil {
		return nil, err
	}
	return e, nil
}

func hasSubnet(n network.Inspect, subnet netip.Prefix) bool {
	return slices.ContainsFunc(n.IPAM.Config, func(c network.IPAMConfig) bool { return c.Subnet == subnet.String() })
}

// ensureNetwork runs before every start, because "docker network prune" removes a network while it is empty.
func (d *Driver) ensureNetwork(ctx context.Context, b *driver.Bridge) (network.Inspect, error) {
	found, err := d.engine().NetworkInspect(ctx, b.Name, network.InspectOptions{})
	if err == nil {
		switch {
		case hasSubnet(found, b.Subnet):
			return found, nil
		case found.Labels[labelCluster] == "":
			err = fmt.Errorf("network %s does not belong to Cube; remove it (docker network rm %[1]s)", b.Name)
		default: // The range has changed.
			err = d.engine().NetworkRemove(ctx, found.ID)
		}
	}
	if err == nil || isNotFound(err) {
		err = d.createNetwork(ctx, b)
	}
	if err != nil {
		return found, err
	}
	return d.engine().NetworkInspect(ctx, b.Name, network.InspectOptions{})
}

func (d *Driver) createNetwork(ctx context.Context, b *driver.Bridge) error {
	model, err := d.inspectDefaultNetwork(ctx)
	if err != nil {
		return err
	}
	o := network.CreateOptions{
		Driver: "bridge", EnableIPv6: &model.EnableIPv6,
		IPAM: &network.IPAM{Config: []network.IPAMConfig{{Subnet: b.Subnet.String(), Gateway: b.Gateway().String()}}},
		// Without ICC, Docker makes the traffic within the bridge pass through the firewall.
		Options: map[string]string{optionName: b.Name, optionICC: "false"},
		Labels:  map[string]string{labelCluster: d.owner.ClusterID, labelNode: d.owner.NodeID},
	}
	o.Options[optionMTU] = strconv.Itoa(d.network.uplinks.current().MTU)
	if model.EnableIPv6 {
		o.IPAM.Config = append(o.IPAM.Config,
			network.IPAMConfig{Subnet: b.Subnet6.String(), Gateway: b.Subnet6.Addr().Next().String()})
	}
	_, err = d.engine().NetworkCreate(ctx, b.Name, o)
	if err != nil && cannotDisableICC(err) {
		delete(o.Options, optionICC)
		_, err = d.engine().NetworkCreate(ctx, b.Name, o)
	}
	return err
}

// cannotDisableICC reports whether the engine has refused a network because of optionICC. Podman lacks the option, and
// Docker needs a kernel module and its setting; see isUnfiltered.
func cannotDisableICC(err error) bool {
	return hasText(err, optionICC) || hasText(err, "cannot restrict inter-container communication") ||
		hasText(err, "bridge-nf-call")
}

// isUnfiltered reports whether the traffic between the containers on the bridge bypasses the rules.
func (d *Driver) isUnfiltered() bool {
	_, err := os.Stat("/proc/sys/net/bridge/bridge-nf-call-iptables") // missing without the module
	return d.network.bridge.Load() != nil && err != nil
}

// wasPruned reports whether the network has disappeared since joinBridge returned e.
func (d *Driver) wasPruned(ctx context.Context, e *endpoint) bool {
	if e == nil {
		return false
	}
	ctx, cancel := d.withTimeout(ctx)
	defer cancel()
	gone := func(name string) bool {
		_, err := d.engine().NetworkInspect(ctx, name, network.InspectOptions{})
		return isNotFound(err)
	}
	if len(e.jobs) == 0 {
		return gone(e.bridge.Name)
	}
	return slices.ContainsFunc(e.jobs, func(j *jobEndpoint) bool { return gone(j.network) })
}

// configureEndpoint puts a new container on the bridge.
func (d *Driver) configureEndpoint(e *endpoint, c *container.Config, h *container.HostConfig,
) *network.NetworkingConfig {
	label, _ := json.Marshal(e.Member) // The type has nothing that could fail.
	c.Labels[labelMember] = string(label)
	e.refusesIPv6 = refusesIPv6(h.Sysctls)
	e.ownStack = c.Labels[labelRuntime] != ""
	h.NetworkMode = container.NetworkMode(e.bridge.Name)
	if len(h.DNS) == 0 {
		h.DNS = []string{e.bridge.Gateway().String()}
		h.DNSSearch = slices.Concat(e.Search, h.DNSSearch)
		h.DNSOptions = slices.Concat(e.Options, h.DNSOptions)
	}
	settings := &network.EndpointSettings{IPAMConfig: &network.EndpointIPAMConfig{IPv4Address: e.Address.String()}}
	if e.ipv6 {
		settings.IPAMConfig.IPv6Address = e.Address6.String()
	}
	if versions.LessThan(d.engine().ClientVersion(), "1.44") {
		//lint:ignore SA1019 Older engines have no other field for it.
		c.MacAddress = e.MAC().String()
	} else {
		settings.MacAddress = e.MAC().String()
	}
	return &network.NetworkingConfig{EndpointsConfig: map[string]*network.EndpointSettings{e.bridge.Name: settings}}
}

// syncMembers tells the private network which containers are on the bridge, and returns them.
func (d *Driver) syncMembers(ctx context.Context) (running []container.Summary, err error) {
	err = d.network.server.Sync(ctx, true, func() (members []driver.Member, err error) {
		all, err := d.list(ctx)
		for _, c := range all {
			if c.State != container.StateRunning && c.State != container.StatePaused {
				continue
			}
			var m driver.Member
			if json.Unmarshal([]byte(c.Labels[labelMember]), &m) == nil && m.Address.Is4() {
				members = append(members, m)
				running = append(running, c)
			}
		}
		return members, err
	})
	if err == nil {
		d.network.synced.Store(true)
		d.network.uplinks.keepOnly(running)
	}
	return running, err
}

// releaseNetworks removes the driver's networks unless the node still has containers.
func (d *Driver) releaseNetworks() {
	var names []string
	if alias := d.alias.address.Load(); alias != nil {
		names = append(names, aliasNetwork(*alias))
	}
	if bridge := d.network.bridge.Load(); bridge != nil {
		names = append(names, bridge.Name)
	}
	for _, name := range names {
		ctx, cancel := context.WithTimeout(context.Background(), fingerprintTimeout)
		left, err := d.list(ctx)
		if err == nil && len(left) == 0 {
			err = d.engine().NetworkRemove(ctx, name)
		}
		cancel()
		if err != nil && !isNotFound(err) {
			d.log.Warn("failed to remove Docker network", "network", name, "error", d.errorText(err))
		}
	}
}
