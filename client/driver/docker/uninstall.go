package docker

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/image"
	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/api/types/volume"
)

// Footprint lists what a node has added to the engine.
type Footprint struct {
	Containers, Networks, Images, Volumes []string `json:",omitempty"`
}

// Footprint finds the node's objects. It doesn't need the owner's cluster ID.
func (d *Driver) Footprint(ctx context.Context) (f Footprint, err error) {
	if err := d.negotiate(ctx); err != nil {
		return f, err
	}
	ctx, cancel := d.withTimeout(ctx)
	defer cancel()
	own := func(label string) filters.Args {
		return filters.NewArgs(filters.Arg("label", label+"="+d.owner.NodeID))
	}
	for _, label := range []string{labelNode, labelHelper} {
		containers, err := d.engine().ContainerList(ctx, container.ListOptions{All: true, Filters: own(label)})
		if err != nil {
			return f, err
		}
		for _, c := range containers {
			f.Containers = append(f.Containers, c.ID)
		}
	}
	networks, networkErr := d.engine().NetworkList(ctx, network.ListOptions{Filters: own(labelNode)})
	for _, n := range networks {
		f.Networks = append(f.Networks, n.Name)
	}
	volumes, err := d.engine().VolumeList(ctx, volume.ListOptions{Filters: own(labelNode)})
	for _, v := range volumes.Volumes {
		f.Volumes = append(f.Volumes, v.Name)
	}
	images, imageErr := d.listImages(ctx)
	for _, kept := range d.keptImages(images) {
		f.Images = append(f.Images, kept.ID)
	}
	for id := range d.pulled.all() {
		f.Images = append(f.Images, id)
	}
	return f, errors.Join(networkErr, imageErr, err)
}

// RemoveFootprint removes the node's objects, except for images and networks that something else uses. Of its
// volumes, it only removes those that are named.
func (d *Driver) RemoveFootprint(ctx context.Context, volumes []string) error {
	f, err := d.Footprint(ctx)
	each := func(names []string, remove func(context.Context, string) error) {
		for _, name := range names {
			ctx, cancel := d.withTimeout(ctx)
			removeErr := remove(ctx, name)
			if removeErr != nil && !isNotFound(removeErr) && !hasText(removeErr, "active endpoints") {
				err = errors.Join(err, removeErr)
			}
			cancel()
		}
	}
	each(f.Containers, func(ctx context.Context, id string) error { return d.removeContainer(ctx, id, true) })
	each(f.Networks, d.engine().NetworkRemove)
	each(f.Images, d.removeImageAndBuild)
	named := slices.DeleteFunc(f.Volumes, func(name string) bool { return !slices.Contains(volumes, name) })
	each(named, func(ctx context.Context, name string) error { return d.engine().VolumeRemove(ctx, name, false) })
	return err
}

// removeImageAndBuild first removes the tag that 'cube run' has added if it built the image on this machine.
func (d *Driver) removeImageAndBuild(ctx context.Context, id string) error {
	i, err := d.inspectImage(ctx, id)
	if err != nil {
		return err
	}
	for _, tag := range i.RepoTags {
		if strings.HasPrefix(tag, "cube-build/") {
			_, _ = d.engine().ImageRemove(ctx, tag, image.RemoveOptions{}) // If it is in use, the image stays.
		}
	}
	return d.RemoveImage(ctx, id)
}
