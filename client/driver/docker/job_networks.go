package docker

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/network"

	"cube/api"
	"cube/client/driver"
)

// jobNetworks tracks the Docker networks of the jobs that run together. All persistent state is in the engine.
type jobNetworks struct {
	mu       sync.Mutex // held while networks are created or removed, and while addresses are chosen
	starting []*jobEndpoint
	none     bool // the engine is known to have none
}

// jobEndpoint is a container's place on one of its job's networks.
type jobEndpoint struct {
	key       driver.Key
	network   string // its name in the engine
	bridge    string // "" unless Cube's rules cover it
	aliases   []string
	addresses []netip.Addr
}

func (e *jobEndpoint) settings() *network.EndpointSettings {
	s := &network.EndpointSettings{Aliases: e.aliases, IPAMConfig: &network.EndpointIPAMConfig{}}
	for _, address := range e.addresses {
		if address.Is4() {
			s.IPAMConfig.IPv4Address = address.String()
		} else {
			s.IPAMConfig.IPv6Address = address.String()
		}
	}
	return s
}

// joinJobNetworks is newEndpoint for a container on its job's networks. It also works on a node without a bridge.
func (d *Driver) joinJobNetworks(ctx context.Context, c *driver.Config) (e *endpoint, err error) {
	if asked := api.NetworkHostSettings(c.JobNetworks.Joined); len(asked) > 0 {
		if err := checkHostAccess(c, asked); err != nil {
			return nil, permanentFailure(err)
		}
	}
	e = &endpoint{}
	e.bridge, err = d.ownBridge(ctx)
	if err != nil {
		return nil, err
	}
	if e.bridge != nil && !d.network.synced.Load() {
		if _, err := d.syncMembers(ctx); err != nil {
			return nil, err
		}
	}
	e.jobs, err = d.reserveEndpoints(ctx, c, e.bridge)
	if errors.Is(err, errSubnetTaken) { // A job that has just stopped may have left its network.
		d.removeUnusedNetworks(ctx)
		e.jobs, err = d.reserveEndpoints(ctx, c, e.bridge)
	}
	if err != nil {
		return nil, err
	}
	attached := func() {}
	if e.bridge != nil {
		e.Attachment, attached, err = d.network.server.Attach(ctx, jobMember(c, e.jobs), nil)
		if err != nil {
			d.jobs.release(e.jobs)
			return nil, err
		}
	}
	e.settled = func() {
		attached()
		d.jobs.release(e.jobs)
	}
	return e, nil
}

func jobMember(c *driver.Config, endpoints []*jobEndpoint) driver.Member {
	m := c.Member(c.Key)
	m.Container = true
	m.NamesOf = c.JobNetworks.Owner
	m.JobNames = c.JobNetworks.Claimed.Names
	m.Internal = true
	for _, n := range c.JobNetworks.Joined {
		if !n.Internal {
			m.Internal = false
		}
	}
	for _, e := range endpoints {
		for _, address := range e.addresses {
			if e.bridge != "" {
				m.JobAddresses = append(m.JobAddresses, driver.JobAddress{Bridge: e.bridge, Address: address})
			}
		}
	}
	return m
}

func onJobNetworks(c container.Summary) bool {
	var m driver.Member
	return json.Unmarshal([]byte(c.Labels[labelMember]), &m) == nil && len(m.JobNames) > 0
}

// reserveEndpoints creates the networks and chooses the addresses. Both are kept until release.
func (d *Driver) reserveEndpoints(ctx context.Context, c *driver.Config, b *driver.Bridge) ([]*jobEndpoint, error) {
	d.jobs.mu.Lock()
	defer d.jobs.mu.Unlock()
	d.jobs.none = false
	ctx, cancel := d.withTimeout(ctx)
	defer cancel()
	var endpoints []*jobEndpoint
	for _, n := range c.JobNetworks.Joined {
		e, err := d.newJobEndpoint(ctx, c, n, b)
		if err != nil {
			return nil, fmt.Errorf("network %s: %w", n.Name, err)
		}
		endpoints = append(endpoints, e)
	}
	d.jobs.starting = append(d.jobs.starting, endpoints...)
	return endpoints, nil
}

func (j *jobNetworks) release(endpoints []*jobEndpoint) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.starting = slices.DeleteFunc(j.starting, func(e *jobEndpoint) bool { return slices.Contains(endpoints, e) })
}

func (d *Driver) newJobEndpoint(ctx context.Context, c *driver.Config, n api.JobNetwork, b *driver.Bridge,
) (*jobEndpoint, error) {
	if n.External != "" {
		return d.externalEndpoint(ctx, n)
	}
	// Docker can't change a network, so other settings mean another one.
	settings, _ := json.Marshal([]any{d.owner, c.JobNetworks.Owner, n.Settings(), b}) // Nothing in it could fail.
	sum := sha256.Sum256(settings)
	e := &jobEndpoint{key: c.Key, aliases: n.Aliases,
		network: fmt.Sprintf("cube-%s-%s-%x", api.JobDomain(c.JobNetworks.Owner), n.Name, sum[:8])}
	found, err := d.engine().NetworkInspect(ctx, e.network, network.InspectOptions{})
	if isNotFound(err) {
		err = d.createJobNetwork(ctx, e.network, c.JobNetworks, n, b)
		if err == nil {
			found, err = d.engine().NetworkInspect(ctx, e.network, network.InspectOptions{})
		}
	}
	if err != nil {
		return nil, err
	}
	e.bridge = found.Labels[labelBridge]
	taken := d.addressesOn(found, c)
	avoided := append(parseAddresses(c.JobNetworks.Claimed.Addresses), taken...)
	for _, subnet := range subnetsOf(found) {
		requested := api.AddressIn(subnet, n.Addresses)
		key := fmt.Sprint(c.Job, c.Caller, c.Key.Part)
		free := freeAddress(subnet, key, append(avoided, n.GatewayIn(subnet)))
		address := cmp.Or(requested, free)
		if !address.IsValid() {
			return nil, fmt.Errorf("subnet %s has no free address: set larger subnets in the network block", subnet)
		}
		if slices.Contains(taken, address) {
			return nil, fmt.Errorf("another container still has the address %s", address)
		}
		e.addresses = append(e.addresses, address)
	}
	return e, nil
}

// addressesOn returns the addresses that other containers have, or are about to get.
func (d *Driver) addressesOn(n network.Inspect, c *driver.Config) (taken []netip.Addr) {
	for _, e := range d.jobs.starting {
		if e.key != c.Key { // This may be a second attempt.
			taken = append(taken, e.addresses...)
		}
	}
	for _, other := range n.Containers {
		for _, text := range []string{other.IPv4Address, other.IPv6Address} {
			address, _ := netip.ParsePrefix(text)
			taken = append(taken, address.Addr())
		}
	}
	return taken
}

func (d *Driver) externalEndpoint(ctx context.Context, n api.JobNetwork) (*jobEndpoint, error) {
	found, err := d.engine().NetworkInspect(ctx, n.External, network.InspectOptions{})
	switch {
	case isNotFound(err), err == nil && found.Name != n.External: // The engine also matches the start of an ID.
		err = fmt.Errorf("the node has no Docker network %s; create it (docker network create %[1]s)", n.External)
	case found.Labels[labelCluster] != "":
		err = fmt.Errorf("%s belongs to Cube, so it can't be an external network", n.External)
	}
	return &jobEndpoint{network: n.External, aliases: n.Aliases, addresses: parseAddresses(n.Addresses)}, err
}

// configureJobEndpoint puts a new container on the first of its networks. Older engines accept no more at once.
func configureJobEndpoint(e *endpoint, c *container.Config, h *container.HostConfig) *network.NetworkingConfig {
	if e.bridge != nil {
		label, _ := json.Marshal(e.Member) // The type has nothing that could fail.
		c.Labels[labelMember] = string(label)
	}
	// Docker's resolver answers for the networks, and passes on the rest. The node's server doesn't accept queries
	// through an external network, which may be the default route.
	if len(h.DNS) == 0 && !slices.ContainsFunc(e.jobs, func(j *jobEndpoint) bool { return j.bridge == "" }) {
		h.DNS = []string{e.bridge.Gateway().String()}
	}
	first := e.jobs[0]
	if len(first.aliases) == 0 {
		c.Hostname = "" // Docker would lead the task's callers to this container.
	}
	for _, j := range e.jobs {
		if name := strings.ToLower(c.Hostname); name != "" && !slices.Contains(j.aliases, name) {
			j.aliases = append(slices.Clip(j.aliases), name)
		}
	}
	h.NetworkMode = container.NetworkMode(first.network)
	return &network.NetworkingConfig{
		EndpointsConfig: map[string]*network.EndpointSettings{first.network: first.settings()}}
}

// connectJobNetworks puts a created container on the rest of its networks.
func (d *Driver) connectJobNetworks(ctx context.Context, e *endpoint, id string) error {
	if e == nil || len(e.jobs) == 0 {
		return nil
	}
	ctx, cancel := d.withTimeout(ctx)
	defer cancel()
	for _, j := range e.jobs[1:] {
		if err := d.engine().NetworkConnect(ctx, j.network, id, j.settings()); err != nil {
			return fmt.Errorf("failed to join network %s: %s", j.network, d.errorText(err))
		}
	}
	return nil
}

func (d *Driver) createJobNetwork(ctx context.Context, name string, job driver.JobNetworks, n api.JobNetwork,
	b *driver.Bridge) error {
	all, err := d.engine().NetworkList(ctx, network.ListOptions{})
	if err != nil {
		return err
	}
	var kept []network.Summary
	for _, other := range all {
		if d.isInTheWay(other, job, n) {
			if err := d.evictNetwork(ctx, other.ID); err != nil {
				return err
			}
			continue
		}
		kept = append(kept, other)
	}
	subnets, err := d.chooseSubnets(ctx, name, n, kept)
	if err != nil {
		return err
	}
	if _, err := d.inspectDefaultNetwork(ctx); err != nil {
		return err
	}
	o := network.CreateOptions{Driver: "bridge", EnableIPv6: &n.IPv6, IPAM: &network.IPAM{},
		// Docker publishes no ports on an internal network, so Cube's rules close it instead if they can.
		Internal: n.Internal && b == nil,
		Options:  map[string]string{optionMTU: strconv.Itoa(d.network.uplinks.current().MTU)},
		Labels: map[string]string{labelCluster: d.owner.ClusterID, labelNode: d.owner.NodeID, labelJob: job.Owner,
			labelVersion: strconv.FormatUint(job.Version, 10)}}
	for _, s := range subnets {
		o.IPAM.Config = append(o.IPAM.Config, network.IPAMConfig{Subnet: s.String(), Gateway: n.GatewayIn(s).String()})
	}
	if b != nil {
		o.Labels[labelBridge] = fmt.Sprintf("%s%08x", driver.JobBridges(b.Name), rand.Uint32())
		o.Options[optionName] = o.Labels[labelBridge]
	}
	_, err = d.engine().NetworkCreate(ctx, name, o)
	return err
}

// isInTheWay reports whether a network of an earlier version of the job has addresses that n asks for.
func (d *Driver) isInTheWay(other network.Summary, job driver.JobNetworks, n api.JobNetwork) bool {
	version, _ := strconv.ParseUint(other.Labels[labelVersion], 10, 64)
	ofSameJob := other.Labels[labelNode] == d.owner.NodeID && other.Labels[labelJob] == job.Owner
	if !ofSameJob || version >= job.Version {
		return false
	}
	return slices.ContainsFunc(parsePrefixes(n.Subnets...), func(p netip.Prefix) bool {
		return slices.ContainsFunc(subnetsOf(other), p.Overlaps)
	})
}

// evictNetwork doesn't wait for the network's outdated containers, because their update may depend on this start.
func (d *Driver) evictNetwork(ctx context.Context, id string) error {
	found, err := d.engine().NetworkInspect(ctx, id, network.InspectOptions{})
	if err != nil {
		return err
	}
	for container := range found.Containers {
		// It may just have exited. If not, the removal fails.
		_ = d.engine().NetworkDisconnect(ctx, id, container, true)
	}
	return d.engine().NetworkRemove(ctx, id)
}

// removeUnusedNetworks removes the job networks that no container is on. What it misses is left for the next call.
func (d *Driver) removeUnusedNetworks(ctx context.Context) {
	if !d.jobs.mu.TryLock() {
		return
	}
	defer d.jobs.mu.Unlock()
	if d.jobs.none {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, fingerprintTimeout)
	defer cancel()
	own, err := d.engine().NetworkList(ctx, network.ListOptions{Filters: d.ownFilters(filters.Arg("label", labelJob))})
	d.jobs.none = err == nil && len(own) == 0
	if len(own) == 0 {
		return
	}
	containers, err := d.list(ctx)
	if err != nil {
		return
	}
	for _, n := range own {
		awaited := slices.ContainsFunc(d.jobs.starting, func(e *jobEndpoint) bool { return e.network == n.Name })
		joined := func(c container.Summary) bool {
			return c.NetworkSettings != nil && c.NetworkSettings.Networks[n.Name] != nil
		}
		if awaited || slices.ContainsFunc(containers, joined) {
			continue
		}
		if err := d.engine().NetworkRemove(ctx, n.ID); err != nil {
			d.log.Debug("failed to remove Docker network, retrying", "network", n.Name, "error", d.errorText(err))
		}
	}
}
