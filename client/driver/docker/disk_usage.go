package docker

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/docker/docker/api/types/container"
	"golang.org/x/sys/unix"

	"cube/api"
	"cube/client/driver"
)

var _ driver.DiskUser = (*Driver)(nil)

// DataDir implements driver.DiskUser.
func (d *Driver) DataDir(ctx context.Context) (string, error) {
	if !strings.HasPrefix(d.engine.DaemonHost(), "unix://") {
		return "", errors.New("the Docker engine may be on another machine")
	}
	if err := d.negotiate(ctx); err != nil {
		return "", err
	}
	ctx, cancel := d.withTimeout(ctx)
	defer cancel()
	info, err := d.engine.Info(ctx)
	if err != nil {
		return "", fmt.Errorf("failed to get Docker system info: %s", d.errorText(err))
	}
	return info.DockerRootDir, nil
}

// DiskUse implements driver.DiskUser.
func (d *Driver) DiskUse(ctx context.Context) (driver.DiskUse, error) {
	use := driver.DiskUse{Layers: map[api.ID]int64{}}
	if err := d.negotiate(ctx); err != nil {
		return use, err
	}
	ctx, cancel := d.withTimeout(ctx)
	defer cancel()
	list, err := d.engine.ContainerList(ctx, container.ListOptions{All: true, Size: true, Filters: d.ownFilters()})
	if err != nil {
		return use, fmt.Errorf("failed to list containers: %s", d.errorText(err))
	}
	for _, c := range list {
		if h, ok := d.handle(c.ID, c.Labels); ok {
			// Docker counts the holes of sparse files, so a size can be large enough to overflow a sum.
			use.Layers[h.Key.Allocation] += min(max(0, c.SizeRw), 1<<46)
		}
	}
	return use, nil
}

// ImageDiskUsage implements driver.ImageStore. It measures the file system that contains Docker's data directory.
func (d *Driver) ImageDiskUsage(ctx context.Context) (float64, error) {
	dir, err := d.DataDir(ctx)
	if err != nil {
		return 0, err
	}
	var fs unix.Statfs_t
	if err := unix.Statfs(dir, &fs); err != nil {
		return 0, fmt.Errorf("failed to get disk usage for %s: %w", dir, err)
	}
	// Exclude the blocks reserved for root, so that the result matches what df shows.
	used := fs.Blocks - fs.Bfree
	return float64(used) / float64(max(used+fs.Bavail, 1)), nil
}
