package docker

import (
	"context"
	"crypto/rand"
	"io"
	"path"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/mount"
)

const (
	// labelHelper marks the containers of withHelper. Its value is the node ID.
	labelHelper = "cube.helper"
	// helperLifetime is the age at which a helper must have been left behind by an agent that crashed.
	helperLifetime = time.Hour
)

// withHelper calls use with a temporary container that never runs. Through it, the engine reads and writes files for an
// agent that may not be root, and confines the image's links to the container.
func (d *Driver) withHelper(ctx context.Context, image string, mounts []mount.Mount, use func(id string) error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	call, cancel := d.withTimeout(context.WithoutCancel(ctx))
	defer cancel()
	created, err := d.engine().ContainerCreate(call, &container.Config{Image: image, Entrypoint: []string{"none"},
		Labels: map[string]string{labelHelper: d.owner.NodeID}},
		&container.HostConfig{NetworkMode: "none", Mounts: mounts}, nil, nil, "")
	if err != nil {
		return err
	}
	defer d.discard(created.ID)
	return use(created.ID)
}

// helperPath returns a mount point at which no image can have put a link.
func helperPath() string { return "/cube-" + rand.Text() }

// openDir returns a tar archive of a container's directory, and the name under which the archive holds it. The archive
// is nil if there is no such directory.
func (d *Driver) openDir(ctx context.Context, id, dir string) (archive io.ReadCloser, name string, err error) {
	archive, stat, err := d.engine().CopyFromContainer(ctx, id, dir)
	if err == nil && stat.LinkTarget != "" { // the engine has resolved the whole chain of links
		archive.Close()
		dir = stat.LinkTarget
		archive, stat, err = d.engine().CopyFromContainer(ctx, id, dir)
	}
	switch {
	case isNotFound(err):
		return nil, "", nil
	case err != nil:
		return nil, "", err
	case !stat.Mode.IsDir() || path.Clean(dir) == "/":
		archive.Close()
		return nil, "", nil
	}
	return archive, path.Base(dir), nil
}

// removeOldHelpers removes the helpers that a crash has left behind, which would keep their images in use.
func (d *Driver) removeOldHelpers(ctx context.Context) error {
	call, cancel := d.withTimeout(ctx)
	defer cancel()
	helpers := filters.NewArgs(filters.Arg("label", labelHelper+"="+d.owner.NodeID), filters.Arg("status", "created"))
	all, err := d.engine().ContainerList(call, container.ListOptions{All: true, Filters: helpers})
	for _, c := range all {
		if time.Since(time.Unix(c.Created, 0)) > helperLifetime {
			d.discard(c.ID)
		}
	}
	return err
}
