package docker

import (
	"context"
	"regexp"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"

	"cube/client/driver"
)

// takeName renames a container to the name that its task asks for; see driver.Config.ContainerName. If another
// container has the name, it keeps the one from Driver.name, and takeFreedNames tries again later.
func (d *Driver) takeName(ctx context.Context, id, job, name string) {
	ctx, cancel := d.withTimeout(ctx)
	defer cancel()
	holder, err := d.nameHolder(ctx, name)
	if err == nil && holder != nil {
		// The job's previous container may still be there, for its logs to be saved.
		h, valid := d.handle(holder.ID, holder.Labels)
		ended := holder.State == container.StateExited || holder.State == container.StateRemoving
		ofSameJob := valid && d.ownJob(holder.Labels) == job
		if !ofSameJob || !ended {
			return
		}
		err = d.rename(ctx, holder.ID, d.nameOf(job, holder.Labels[labelTask], h.Key))
		if err != nil { // It is probably being removed, which also frees the name.
			err = d.await(ctx, holder.ID, container.WaitConditionRemoved)
		}
	}
	if err == nil {
		err = d.rename(ctx, id, name)
	}
	if err != nil {
		d.log.Warn("failed to rename container, retrying", "container", id, "name", name, "error", d.errorText(err))
	}
}

// rename waits for the container's removal, if that has begun. When the two overlap, the engine can keep a name
// reserved that no container shows.
func (d *Driver) rename(ctx context.Context, id, name string) error {
	unlock, err := d.renames.Lock(ctx, driver.Key{Part: id})
	if err != nil {
		return err
	}
	defer unlock()
	return d.engine().ContainerRename(ctx, id, name)
}

// takeFreedNames renames the running containers whose names were in use when they started.
func (d *Driver) takeFreedNames(ctx context.Context, containers []container.Summary) {
	for _, c := range containers {
		name := c.Labels[labelName]
		awaitsName := name != "" && name != containerName(c)
		if awaitsName && c.State == container.StateRunning {
			d.takeName(ctx, c.ID, c.Labels[labelJob], name)
		}
	}
}

// nameHolder returns the container that has the name, or nil if the name is free. Inspecting it would not do, because
// the engine takes a name such as "db" for the start of an ID.
func (d *Driver) nameHolder(ctx context.Context, name string) (*container.Summary, error) {
	named := filters.NewArgs(filters.Arg("name", "^/"+regexp.QuoteMeta(name)+"$"))
	found, err := d.engine().ContainerList(ctx, container.ListOptions{All: true, Filters: named})
	if len(found) == 0 {
		return nil, err
	}
	return &found[0], nil
}
