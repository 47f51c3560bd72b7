package docker

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/docker/docker/api/types"
	"github.com/docker/docker/api/types/container"

	"cube/client/driver"
	"cube/internal/lib/diskspace"
)

var _ driver.DiskUser = (*Driver)(nil)

// DataDirs implements driver.DiskUser. With containerd's image store, the default since Docker 29, images and the
// containers' files are not in Docker's own directory.
func (d *Driver) DataDirs(ctx context.Context) ([]string, error) {
	if !strings.HasPrefix(d.engine().DaemonHost(), "unix://") {
		return nil, errors.New("the Docker engine may be on another machine")
	}
	if err := d.negotiate(ctx); err != nil {
		return nil, err
	}
	ctx, cancel := d.withTimeout(ctx)
	defer cancel()
	info, err := d.engine().Info(ctx)
	if err != nil {
		return nil, fmt.Errorf("failed to get Docker system info: %s", d.errorText(err))
	}
	socket := "/run/containerd/containerd.sock" // Engines before version 27 don't say.
	if info.Containerd != nil {
		socket = info.Containerd.Address
	}
	if slices.Contains(info.DriverStatus, [2]string{"driver-type", "io.containerd.snapshotter.v1"}) {
		if root := containerdRoot(ctx, socket); root != "" {
			return []string{root, info.DockerRootDir}, nil
		}
	}
	return []string{info.DockerRootDir}, nil
}

// DiskUse implements driver.DiskUser.
func (d *Driver) DiskUse(ctx context.Context) ([]driver.DiskUse, error) {
	dirs, err := d.DataDirs(ctx)
	if err != nil {
		return nil, err
	}
	ctx, cancel := d.withTimeout(ctx)
	defer cancel()
	list, err := d.engine().ContainerList(ctx, container.ListOptions{All: true, Size: true, Filters: d.ownFilters()})
	if err != nil {
		return nil, fmt.Errorf("failed to list containers: %s", d.errorText(err))
	}
	dockerRoot := dirs[len(dirs)-1]
	var uses []driver.DiskUse
	for _, c := range list {
		if h, ok := d.handle(c.ID, c.Labels); ok {
			uses = append(uses, driver.DiskUse{Allocation: h.Key.Allocation, Layer: c.SizeRw,
				Dir: filepath.Join(dockerRoot, "containers", c.ID)})
		}
	}
	return uses, nil
}

// BuildCacheSize implements driver.DiskUser. It counts what 'docker builder prune' deletes.
func (d *Driver) BuildCacheSize(ctx context.Context) (size int64, err error) {
	if err := d.negotiate(ctx); err != nil {
		return 0, err
	}
	ctx, cancel := d.withTimeout(ctx)
	defer cancel()
	// Engines before version 23 measure everything that they have, and refuse a second request in the meantime.
	unlock, err := d.usages.Lock(ctx, driver.Key{})
	if err != nil {
		return 0, err
	}
	defer unlock()
	only := types.DiskUsageOptions{Types: []types.DiskUsageObject{types.BuildCacheObject}}
	usage, err := d.engine().DiskUsage(ctx, only)
	if err != nil {
		return 0, fmt.Errorf("failed to measure Docker's build cache: %s", d.errorText(err))
	}
	for _, record := range usage.BuildCache {
		if !record.InUse && !record.Shared { // A shared record is also a layer of an image.
			size += record.Size
		}
	}
	return size, nil
}

// ImageDiskUsage implements driver.ImageStore.
func (d *Driver) ImageDiskUsage(ctx context.Context) (float64, error) {
	dirs, err := d.DataDirs(ctx)
	if err != nil {
		return 0, err
	}
	space, err := diskspace.Of(dirs[0])
	if err != nil {
		return 0, fmt.Errorf("failed to get disk usage for %s: %w", dirs[0], err)
	}
	return max(space.Used(), space.UsedInodes()), nil
}
