package docker

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"syscall"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/network"

	"cube/api"
	"cube/client/driver"
	"cube/internal/model"
)

// labelProject is on the containers and networks of Docker Compose.
const labelProject = "com.docker.compose.project"

var _ driver.ConflictFinder = (*Driver)(nil)

// FindConflicts implements driver.ConflictFinder.
func (d *Driver) FindConflicts(ctx context.Context, q model.ConflictQuery) (found []model.Conflict, err error) {
	if err := d.negotiate(ctx); err != nil {
		return nil, err
	}
	add := func(index int, c *model.Conflict) {
		if c != nil {
			c.Index = index
			found = append(found, *c)
		}
	}
	for i, p := range q.Ports {
		c, err := d.portConflict(ctx, p)
		if err != nil {
			return nil, err
		}
		add(i, c)
	}
	for i, n := range q.Networks {
		c, err := d.networkConflict(ctx, q.Job, n)
		if err != nil {
			return nil, err
		}
		add(i, c)
	}
	for i, name := range q.ContainerNames {
		holder, err := d.nameHolder(ctx, name)
		if err != nil {
			return nil, err
		}
		if holder != nil && d.ownJob(holder.Labels) != q.Job {
			add(i, d.conflictWith(model.ConflictContainerName, name, name, holder.Labels))
		}
	}
	return found, nil
}

func (d *Driver) conflictWith(kind model.ConflictKind, subject, holder string, labels map[string]string,
) *model.Conflict {
	return &model.Conflict{Kind: kind, Subject: subject, Holder: holder, Job: d.ownJob(labels),
		Project: labels[labelProject]}
}

// portConflict opens a published port for a moment, as the engine would. It returns nil if it can't tell.
func (d *Driver) portConflict(ctx context.Context, p api.Port) (*model.Conflict, error) {
	if site, err := d.engineSite(ctx); err != nil || !site.isLocal() {
		return nil, err
	}
	for port := range p.StaticPorts() {
		err := tryPort(p, port)
		switch {
		case errors.Is(err, syscall.EADDRNOTAVAIL):
			return &model.Conflict{Kind: model.ConflictAddress, Subject: p.Address}, nil
		case errors.Is(err, syscall.EADDRINUSE):
			return d.portHolder(ctx, p, port)
		case ctx.Err() != nil:
			return nil, ctx.Err()
		}
	}
	return nil, nil
}

func tryPort(p api.Port, port int) (err error) {
	var socket io.Closer
	if address := net.JoinHostPort(p.Address, strconv.Itoa(port)); p.UDP() {
		socket, err = net.ListenPacket("udp", address)
	} else {
		socket, err = net.Listen("tcp", address)
	}
	if err != nil {
		return err
	}
	return socket.Close()
}

// portHolder returns the conflict over a port that is in use, with the container that publishes it, if there is one.
func (d *Driver) portHolder(ctx context.Context, p api.Port, port int) (*model.Conflict, error) {
	running, err := d.engine().ContainerList(ctx, container.ListOptions{})
	if err != nil {
		return nil, err
	}
	collides := func(other container.Port) bool {
		address, _ := netip.ParseAddr(other.IP)
		sharesAddress := p.Address == "" || address.IsUnspecified() || other.IP == p.Address
		samePort := int(other.PublicPort) == port && (other.Type == api.PortUDP) == p.UDP()
		return sharesAddress && samePort
	}
	for _, c := range running {
		if slices.ContainsFunc(c.Ports, collides) {
			return d.conflictWith(model.ConflictPort, strconv.Itoa(port), containerName(c), c.Labels), nil
		}
	}
	return &model.Conflict{Kind: model.ConflictPort, Subject: strconv.Itoa(port)}, nil
}

// networkConflict predicts the errors of externalEndpoint and chooseSubnets.
func (d *Driver) networkConflict(ctx context.Context, job string, n api.JobNetwork) (*model.Conflict, error) {
	all, err := d.engine().NetworkList(ctx, network.ListOptions{})
	if err != nil {
		return nil, err
	}
	if n.External != "" {
		i := slices.IndexFunc(all, func(other network.Summary) bool { return other.Name == n.External })
		switch {
		case i < 0:
			return &model.Conflict{Kind: model.ConflictNoNetwork, Subject: n.External}, nil
		case all[i].Labels[labelCluster] != "":
			return &model.Conflict{Kind: model.ConflictOwnNetwork, Subject: n.External}, nil
		}
	}
	for _, subnet := range parsePrefixes(n.Subnets...) {
		if c, err := d.subnetConflict(ctx, job, subnet, all); c != nil || err != nil {
			return c, err
		}
	}
	return nil, nil
}

func (d *Driver) subnetConflict(ctx context.Context, job string, subnet netip.Prefix, all []network.Summary,
) (*model.Conflict, error) {
	routes, err := routedPrefixes()
	if err != nil {
		return nil, err
	}
	for _, other := range all {
		if !slices.ContainsFunc(subnetsOf(other), subnet.Overlaps) {
			continue
		}
		if !d.wouldRemoveNetwork(ctx, other, job) {
			return d.conflictWith(model.ConflictSubnet, subnet.String(), other.Name, other.Labels), nil
		}
		for _, freed := range subnetsOf(other) {
			routes = slices.DeleteFunc(routes, func(route netip.Prefix) bool {
				return route.Bits() >= freed.Bits() && freed.Overlaps(route)
			})
		}
	}
	if i := slices.IndexFunc(routes, subnet.Overlaps); i >= 0 {
		return &model.Conflict{Kind: model.ConflictRoute, Subject: subnet.String(), Holder: routes[i].String()}, nil
	}
	return nil, nil
}

// wouldRemoveNetwork reports whether the driver would remove a network: it is the job's own, or another job has left
// it.
func (d *Driver) wouldRemoveNetwork(ctx context.Context, n network.Summary, job string) bool {
	switch d.ownJob(n.Labels) {
	case "":
		return false
	case job:
		return true
	}
	found, err := d.engine().NetworkInspect(ctx, n.ID, network.InspectOptions{})
	return err != nil || len(found.Containers) == 0
}
