package docker

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"cube/api"
	"cube/client/driver"

	"github.com/docker/docker/api/types/container"
	dockerspec "github.com/moby/docker-image-spec/specs-go/v1"
)

// Images can define default container settings. Cube honors some of these and disables the rest:
//
//   - ENTRYPOINT, CMD, ENV, USER and WORKDIR apply unless the task overrides them.
//   - STOPSIGNAL applies unless the task sets kill_signal.
//   - HEALTHCHECK is disabled. The task's check blocks decide whether an instance is healthy, and a second health
//     check would only start more processes. Cube runs the command itself if the task has an image check.
//   - VOLUME must be declared by the task; see checkImageVolumes.

// noHealthCheck disables the image's HEALTHCHECK.
func noHealthCheck() *container.HealthConfig { return &container.HealthConfig{Test: []string{"NONE"}} }

// ImageCheck implements driver.ImageChecker.
func (d *Driver) ImageCheck(ctx context.Context, h driver.Handle) (*api.Check, error) {
	c, err := d.inspect(ctx, h.Data)
	if err != nil {
		return nil, fmt.Errorf("failed to inspect the container: %s", d.errorText(err))
	}
	if !c.State.Running {
		return nil, errors.New("the container is not running")
	}
	ctx, cancel := d.withTimeout(ctx)
	defer cancel()
	i, err := d.engine().ImageInspect(ctx, c.Image)
	if err != nil {
		return nil, fmt.Errorf("failed to inspect the image: %s", d.errorText(err))
	}
	return checkOf(i.Config), nil
}

// checkOf returns an image's HEALTHCHECK, or nil if Docker would run none.
func checkOf(image *dockerspec.DockerOCIImageConfig) *api.Check {
	if image == nil || image.Healthcheck == nil || len(image.Healthcheck.Test) < 2 {
		return nil
	}
	h := image.Healthcheck
	var shell []string
	switch h.Test[0] {
	case "CMD":
	case "CMD-SHELL":
		shell = image.Shell
		if len(shell) == 0 {
			shell = []string{"/bin/sh", "-c"}
		}
	default:
		return nil
	}
	return &api.Check{Command: slices.Concat(shell, h.Test[1:]), Interval: h.Interval, Timeout: h.Timeout,
		StartPeriod: h.StartPeriod, FailuresBeforeCritical: h.Retries}
}

// defaultStopSignal is Docker's default for images without STOPSIGNAL.
const defaultStopSignal = "SIGTERM"

// stopSignal returns the stop signal defined by the container's image, or errEnded.
func (d *Driver) stopSignal(ctx context.Context, id string) (string, error) {
	i, err := d.inspect(ctx, id)
	if isNotFound(err) {
		return "", errEnded
	}
	if err != nil {
		return "", fmt.Errorf("failed to inspect container %.12s: %w", id, err)
	}
	if hasEnded(i.State) {
		return "", errEnded
	}
	if i.Config == nil || i.Config.StopSignal == "" {
		return defaultStopSignal, nil
	}
	return i.Config.StopSignal, nil
}
