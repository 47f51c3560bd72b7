package client

import (
	"fmt"

	"cube/api"
	"cube/client/driver"
)

// enforceAccess checks an instance against the node's own configuration before each start, and resolves the paths of
// its volumes. The scheduler's checks are not enough, because the configuration or the file system may have changed
// since, and image names can contain variables.
func (c *Client) enforceAccess(driverName string, cfg *driver.Config) error {
	namespace := api.NamespaceOf(cfg.Job)
	cfg.Access = c.nodeSettings().Access
	if !cfg.Access.AllowsDriver(namespace, driverName) {
		return fmt.Errorf("namespace %s may not use driver %s on node %s", namespace, driverName, c.cfg.Name)
	}
	for _, image := range cfg.Images {
		if !cfg.Access.AllowsImage(namespace, image.Name) {
			return fmt.Errorf("namespace %s may not use image %s on node %s", namespace, image.Name, c.cfg.Name)
		}
	}
	var volumes []driver.Volume
	for _, v := range cfg.Volumes {
		if !v.Configured || c.cfg.HostPaths == nil {
			volumes = append(volumes, v)
			continue
		}
		mounts, err := c.cfg.HostPaths.Mounts(v)
		if err != nil {
			return fmt.Errorf("volume %s: %w", v.Name, err)
		}
		volumes = append(volumes, mounts...)
	}
	cfg.Volumes = volumes
	return nil
}
