package docker

import (
	"context"
	"errors"
	"fmt"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"

	"cube/api"
	"cube/client/driver"
)

// withPortHolder annotates a port conflict error with the name of the container that is using the port, if Cube started
// that container. Such a conflict can occur when the servers don't know about the container: it may be an orphan, be
// newer than a restored snapshot, or belong to another cluster.
func (d *Driver) withPortHolder(ctx context.Context, c *driver.Config, err error) error {
	var conflict *driver.StartError
	if !errors.As(err, &conflict) || conflict.Failure != api.FailurePortTaken {
		return err
	}
	running, listErr := d.engine.ContainerList(ctx,
		container.ListOptions{Filters: filters.NewArgs(filters.Arg("label", labelCluster))})
	if listErr != nil {
		d.log.Warn("failed to check which container uses a port", "port", conflict.Port, "error", listErr)
		return err
	}
	for _, s := range running {
		if api.NameSeenBy(c.Job, s.Labels[labelJob]) == api.HiddenName {
			continue
		}
		for _, p := range s.Ports {
			if int(p.PublicPort) == conflict.Port && p.IP == c.Address {
				conflict.Holder = api.NewReason(api.ReasonPortHolder, containerName(s), s.Labels[labelJob])
				conflict.Err = fmt.Errorf("port %d on %s is in use", conflict.Port, c.Address)
				return conflict
			}
		}
	}
	return err
}
