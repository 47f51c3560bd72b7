package client

import (
	"context"
	"fmt"
	"slices"
	"time"

	"cube/api"
	"cube/client/driver"
)

// prepareStart creates and populates the allocation directory and returns the driver configuration. Non-retryable
// failures are returned as a permanent driver.StartError.
func (c *Client) prepareStart(ctx context.Context, r *startRequest) (*driver.Config, error) {
	t, err := r.task()
	if err != nil {
		return nil, permanentFailure(err)
	}
	if err := c.checkEdgePorts(t, r.instance.Ports); err != nil {
		return nil, err
	}
	if err := c.disks.checkDiskShare(r.job.Namespace()); err != nil {
		return nil, err
	}
	if err := c.storage.createVolumes(r.job, t, r.main); err != nil {
		return nil, err
	}
	if err := c.storage.checkVolumeData(r, t); err != nil {
		return nil, err
	}
	dir, err := r.prepareDir(c.dir, t)
	if err != nil {
		return nil, err
	}
	if err := c.fetchArtifacts(ctx, r, t, dir); err != nil {
		return nil, err
	}
	if r.inputs == nil {
		return c.configureStart(r, t, placement{node: c.node.describe(), owner: c.drivers.owner(), id: r.id, dir: dir})
	}
	return r.inputs.Prepare(ctx, r, t, dir, func(p placement) (*driver.Config, error) {
		return c.configureStart(r, t, p)
	})
}

// startInstance calls the driver, and once more if it could make room on a full disk.
func (c *Client) startInstance(ctx context.Context, r *startRequest, cfg *driver.Config,
) (driver.Handle, time.Time, error) {
	h, at, err := c.network.startInstance(ctx, r.driver, cfg, r.progress)
	if err != nil && !c.cfg.KeepImages && c.images.makeRoomAfter(ctx, r.driver, err) {
		return c.network.startInstance(ctx, r.driver, cfg, r.progress)
	}
	return h, at, err
}

// configureStart returns the driver configuration for the main instance or hook.
func (c *Client) configureStart(r *startRequest, t *api.Task, p placement) (cfg *driver.Config, err error) {
	if hook := t.Part(r.instance.Part); hook != nil {
		cfg, err = configureHook(r.job, r.main, r.instance, t, hook, p)
	} else {
		cfg, err = configure(r.job, r.main, t, p)
	}
	if err == nil {
		err = c.enforceAccess(r.driver.Name(), cfg)
	}
	if err == nil {
		err = r.driver.CheckOptions(cfg.Options)
	}
	if err != nil {
		return nil, permanentFailure(err)
	}
	if r.instance.Part == "" || r.instance.Kind == api.KindSidecar {
		cfg.ImageVolumesOf = r.main.ImageVolumeOwner()
	}
	cfg.Volumes = append(cfg.Volumes, c.artifactMounts(cfg.Job, t)...)
	cfg.Previous = r.predecessors
	configureOneOff(cfg, r.job, r.console)
	cfg.ImageSource = imageSource{c, r.main.ID, r.progress}
	return cfg, nil
}

// enforceAccess checks an instance against the node's own configuration before each start, and resolves the paths of
// its volumes. The scheduler's checks are not enough, because the configuration or the file system may have changed
// since, and image names can contain variables.
func (c *Client) enforceAccess(driverName string, cfg *driver.Config) error {
	namespace := api.NamespaceOf(cfg.Job)
	cfg.Access = c.node.nodeSettings().Access
	if !cfg.Access.AllowsDriver(namespace, driverName) {
		return fmt.Errorf("namespace %s may not use driver %s on node %s", namespace, driverName, c.cfg.Name)
	}
	for _, image := range cfg.Images {
		if !cfg.Access.AllowsImage(namespace, cfg.NoHost, image.Name) {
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

// checkEdgePorts returns an error if an instance's port conflicts with the edge process. Docker doesn't always detect
// this, for example while the edge restarts, and its NAT rules would then divert the edge's traffic to the container.
func (c *Client) checkEdgePorts(t *api.Task, ports []api.PortBinding) error {
	for _, p := range ports {
		address := c.node.describe().PortAddress()
		if slices.Contains(t.PublicPorts(), p.Label) ||
			api.TraitsOf(t.Driver).HostNetwork() && address != c.cfg.Address {
			address = ""
		}
		if c.cfg.EdgeProcess != nil && c.cfg.EdgeProcess.UsesPort(address, p.Host, isUDP(t, p.Label)) {
			return &driver.StartError{Failure: api.FailurePortTaken, Port: p.Host,
				Holder: api.NewReason(api.ReasonPortEdge),
				Err:    fmt.Errorf("port %d on %s is in use", p.Host, c.cfg.Address)}
		}
	}
	return nil
}

func isUDP(t *api.Task, label string) bool {
	return slices.ContainsFunc(t.Ports, func(p api.Port) bool { return p.Label == label && p.Protocol == api.PortUDP })
}
