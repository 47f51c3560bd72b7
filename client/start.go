package client

import (
	"context"
	"fmt"
	"slices"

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
	if err := c.checkDiskShare(r.spec.job.Namespace()); err != nil {
		return nil, err
	}
	if err := c.createVolumes(r.spec.job, t, r.main); err != nil {
		return nil, err
	}
	if err := c.checkVolumeData(r, t); err != nil {
		return nil, err
	}
	dir, err := c.prepareDir(r, t)
	if err != nil {
		return nil, err
	}
	if err := c.fetchArtifacts(ctx, r, t, dir); err != nil {
		return nil, err
	}
	if r.inputs == nil {
		return c.configureStart(r, t, placement{node: c.describe(), owner: c.owner(), id: r.id, dir: dir})
	}
	cfg, files, err := c.configureWithInputs(ctx, r, t, dir)
	if err != nil {
		return nil, err
	}
	return cfg, files.writeForStart()
}

// configureStart returns the driver configuration for the main instance or hook.
func (c *Client) configureStart(r *startRequest, t *api.Task, p placement) (cfg *driver.Config, err error) {
	if hook := t.Part(r.instance.Part); hook != nil {
		cfg, err = configureHook(r.spec.job, r.main, r.instance, t, hook, p)
	} else {
		cfg, err = configure(r.spec.job, r.main, t, p)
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
	configureOneOff(cfg, r.spec.job, r.console)
	cfg.ImageSource = imageSource{c, r.main.ID, r.progress}
	return cfg, nil
}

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
		address := c.describe().PortAddress()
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
