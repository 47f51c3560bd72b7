package docker

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/docker/docker/api/types/image"

	"cube/api"
	"cube/client/driver"
	"cube/internal/model"
)

// pullPatience is how long a submission waits for a pull before it has to ask again.
const pullPatience = 5 * time.Second

var _ driver.ImageReader = (*Driver)(nil)

// ReadImage implements driver.ImageReader.
func (d *Driver) ReadImage(ctx context.Context, c *driver.Config, from model.ImageOrigin) (*api.ImageFacts, error) {
	if from == model.FromRegistry {
		return registryFacts(ctx, c.Image, mayLogIn(c, c.Image))
	}
	if err := d.negotiate(ctx); err != nil {
		return nil, err
	}
	if name, pin := api.CutLocalPin(c.Image); pin != "" {
		i, err := d.findPinned(ctx, c, name, pin)
		if err != nil {
			return nil, err
		}
		return factsOf(i), nil
	}
	i, err := d.inspectImage(ctx, c.Image)
	if isNotFound(err) && from == model.FromPull {
		if err := d.pullAhead(c); err != nil {
			return nil, err
		}
		i, err = d.inspectImage(ctx, c.Image)
	}
	if err != nil {
		return nil, fmt.Errorf("failed to inspect image %s: %s", api.ShortImage(c.Image), d.errorText(err))
	}
	if err := d.checkNotClusterImage(ctx, c.Image); err != nil {
		return nil, err
	}
	if err := d.checkImageAccess(ctx, c, func(string) {}); err != nil {
		return nil, err
	}
	return factsOf(i), nil
}

// pullAhead begins or joins a pull that outlasts the call. It ends when the driver is closed.
func (d *Driver) pullAhead(c *driver.Config) error {
	done := d.pulls.DoChan(api.NamespaceOf(c.Job)+" "+c.Image, func() (any, error) {
		return nil, d.pullImage(d.closed, c, c.Image, func(string) {})
	})
	select {
	case result := <-done:
		return result.Err
	case <-time.After(pullPatience):
		return driver.ErrPulling
	}
}

func factsOf(i image.InspectResponse) *api.ImageFacts {
	if i.Config == nil {
		return &api.ImageFacts{}
	}
	return api.FactsOfImage(i.Config.Volumes, i.Config.ExposedPorts, i.Config.Env)
}

// checkImageVolumes refuses a VOLUME at which nothing is mounted. Docker would give it an anonymous volume, which ends
// with the container. In the result, the scratch space at each VOLUME is marked to be filled.
func checkImageVolumes(c *driver.Config, i image.InspectResponse) (*driver.Config, error) {
	volumes := factsOf(i).Volumes
	if len(volumes) == 0 {
		return c, nil
	}
	marked := *c
	marked.Volumes = slices.Clone(c.Volumes)
	var destinations []string
	for n, v := range c.Volumes {
		destinations = append(destinations, v.Destination)
		if v.Scratch && slices.Contains(volumes, v.Destination) {
			marked.Volumes[n].NoCopy = false
		}
	}
	if paths := api.UndeclaredVolumes(volumes, destinations, c.Options); len(paths) > 0 && !c.DiscardsVolumes {
		return nil, imageRefused(fmt.Errorf("image %s has a VOLUME at %s, which needs a volume or an ephemeral_disk with exactly that destination ('cube run' now gives a task file's lines to add, and a Compose file a volume)", api.ShortImage(c.Image), paths[0]))
	}
	return &marked, nil
}
