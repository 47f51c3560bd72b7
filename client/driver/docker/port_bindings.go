package docker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/go-connections/nat"

	"cube/api"
	"cube/api/reason"
	"cube/client/driver"
	"cube/internal/model"
)

func portBindings(c *driver.Config) nat.PortMap {
	if api.NetworkModeOf(c.Options) != "" {
		return nil
	}
	host := c.Address
	if a, err := netip.ParseAddr(host); err == nil && a.IsUnspecified() {
		host = "" // An empty host makes Docker bind to all IPv4 and IPv6 addresses.
	}
	m := nat.PortMap{}
	bind := func(p api.PortBinding, address string) {
		for port := range p.HostPorts() {
			in := containerPort(c, api.PortBinding{Label: p.Label, To: cmp.Or(p.To, p.Host) + port - p.Host})
			if b := (nat.PortBinding{HostIP: address, HostPort: strconv.Itoa(port)}); !slices.Contains(m[in], b) {
				m[in] = append(m[in], b)
			}
		}
	}
	for _, p := range c.Ports {
		address := c.Addresses[p.Label]
		if slices.Contains(c.Public, p.Label) || address != "" {
			bind(p, address)
			if address == "" || host == "" || slices.Contains(c.LocalOnly, p.Label) {
				continue
			}
		}
		p.Count = 0 // The cluster only uses the first port of a range.
		bind(p, host)
		if c.Alias != "" {
			bind(p, c.Alias)
		}
	}
	return m
}

// containerPort returns the port on which the program listens.
func containerPort(c *driver.Config, p api.PortBinding) nat.Port {
	protocol := "/tcp"
	if slices.Contains(c.UDP, p.Label) {
		protocol = "/udp"
	}
	return nat.Port(strconv.Itoa(cmp.Or(p.To, p.Host)) + protocol)
}

// takenPort returns the host port named in the engine's message. If the message does not name one, it returns the first
// port in c.
func takenPort(c *driver.Config, text string) int {
	for _, p := range c.Ports {
		for port := range p.HostPorts() {
			for _, end := range []string{" ", ":", "/"} {
				if strings.Contains(text, fmt.Sprintf(":%d%s", port, end)) {
					return port
				}
			}
		}
	}
	if len(c.Ports) == 0 {
		return 0
	}
	return c.Ports[0].Host
}

// withPortHolder annotates a port conflict error with the name of the container that is using the port, if Cube started
// that container. Such a conflict can occur when the servers don't know about the container: it may be an orphan, be
// newer than a restored snapshot, or belong to another cluster.
func (d *Driver) withPortHolder(ctx context.Context, c *driver.Config, err error) error {
	var conflict *driver.StartError
	if !errors.As(err, &conflict) || conflict.Failure != model.FailurePortTaken {
		return err
	}
	running, listErr := d.engine().ContainerList(ctx,
		container.ListOptions{Filters: filters.NewArgs(filters.Arg("label", labelCluster))})
	if listErr != nil {
		d.log.Warn("failed to check which container uses a port", "port", conflict.Port, "error", listErr)
		return err
	}
	for _, s := range running {
		if model.NameSeenBy(c.Job, s.Labels[labelJob]) == model.HiddenName {
			continue
		}
		for _, p := range s.Ports {
			sharesAddress := p.IP == c.Address || p.IP == "0.0.0.0"
			if int(p.PublicPort) == conflict.Port && sharesAddress {
				conflict.Holder = reason.PortHolder.New(containerName(s), s.Labels[labelJob])
				conflict.Err = fmt.Errorf("port %d on %s is in use", conflict.Port, c.Address)
				return conflict
			}
		}
	}
	return err
}
