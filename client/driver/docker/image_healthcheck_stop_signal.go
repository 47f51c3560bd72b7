package docker

import (
	"context"

	"github.com/docker/docker/api/types/container"
)

// Images can define default container settings. Cube honors some of these and disables the rest:
//
//   - ENTRYPOINT, CMD, ENV, USER and WORKDIR apply unless the task overrides them.
//   - STOPSIGNAL applies unless the task sets kill_signal.
//   - HEALTHCHECK is disabled. The task's check blocks decide whether an instance is healthy, and a second health
//     check would only start more processes.
//   - VOLUME creates an anonymous volume, which is deleted together with the container. Data that has to survive
//     belongs in one of the task's volumes.

// noHealthCheck disables the image's HEALTHCHECK.
func noHealthCheck() *container.HealthConfig { return &container.HealthConfig{Test: []string{"NONE"}} }

// defaultStopSignal is Docker's default for images without STOPSIGNAL.
const defaultStopSignal = "SIGTERM"

// stopSignal returns the stop signal defined by the container's image.
func (d *Driver) stopSignal(ctx context.Context, id string) (string, error) {
	i, err := d.inspect(ctx, id)
	if err != nil {
		return "", err
	}
	if i.Config == nil || i.Config.StopSignal == "" {
		return defaultStopSignal, nil
	}
	return i.Config.StopSignal, nil
}
