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
	"cube/internal/lib/model"
)

func portBindings(c *driver.Config) nat.PortMap {
	host := c.Address
	if a, err := netip.ParseAddr(host); err == nil && a.IsUnspecified() {
		host = "" // An empty host makes Docker bind to all IPv4 and IPv6 addresses.
	}
	m := nat.PortMap{}
	for _, p := range c.Ports {
		in := containerPort(c, p)
		if slices.Contains(c.Public, p.Label) {
			m[in] = append(m[in], nat.PortBinding{HostPort: strconv.Itoa(p.Host)})
			continue
		}
		m[in] = append(m[in], nat.PortBinding{HostIP: host, HostPort: strconv.Itoa(p.Host)})
		if c.Alias != "" {
			m[in] = append(m[in], nat.PortBinding{HostIP: c.Alias, HostPort: strconv.Itoa(p.Host)})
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
		for _, end := range []string{" ", ":"} {
			if strings.Contains(text, fmt.Sprintf(":%d%s", p.Host, end)) {
				return p.Host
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
	running, listErr := d.engine.ContainerList(ctx,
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
			if int(p.PublicPort) == conflict.Port && (p.IP == c.Address || p.IP == "0.0.0.0") {
				conflict.Holder = reason.PortHolder.New(containerName(s), s.Labels[labelJob])
				conflict.Err = fmt.Errorf("port %d on %s is in use", conflict.Port, c.Address)
				return conflict
			}
		}
	}
	return err
}
