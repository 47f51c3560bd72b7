package docker

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"golang.org/x/sys/unix"
)

// ImageDiskUsage implements driver.ImageStore. It measures the file system that contains Docker's data directory.
func (d *Driver) ImageDiskUsage(ctx context.Context) (float64, error) {
	if !strings.HasPrefix(d.engine.DaemonHost(), "unix://") {
		return 0, errors.New("the Docker engine may be on another machine")
	}
	if err := d.negotiate(ctx); err != nil {
		return 0, err
	}
	ctx, cancel := d.withTimeout(ctx)
	defer cancel()
	info, err := d.engine.Info(ctx)
	if err != nil {
		return 0, fmt.Errorf("failed to get Docker system info: %s", d.reason(err))
	}
	var fs unix.Statfs_t
	if err := unix.Statfs(info.DockerRootDir, &fs); err != nil {
		return 0, fmt.Errorf("failed to get disk usage for %s: %w", info.DockerRootDir, err)
	}
	// Exclude the blocks reserved for root, so that the result matches what df shows.
	used := fs.Blocks - fs.Bfree
	return float64(used) / float64(max(used+fs.Bavail, 1)), nil
}
