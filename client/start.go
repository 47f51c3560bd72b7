package client

import (
	"context"
	"fmt"
	"slices"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/client/core/launch"
	"cube/client/driver"
	"cube/internal/model"
)

// prepareStart creates and populates the allocation directory and returns the driver configuration. Non-retryable
// failures are returned as a permanent driver.StartError.
func (c *Client) prepareStart(ctx context.Context, r *launch.Request) (*driver.Config, error) {
	t, err := r.Task()
	if err != nil {
		return nil, launch.PermanentFailure(err)
	}
	c.network.ClaimWebPorts(ctx, t)
	if err := c.checkEdgePorts(t, r.Instance.Ports); err != nil {
		return nil, err
	}
	if r.Job.IsConsole() {
		if err := c.disks.MakeRoomForConsole(); err != nil {
			return nil, err
		}
	}
	if err := c.storage.CreateVolumes(r.Job, t, r.Main); err != nil {
		return nil, err
	}
	if err := c.storage.CheckVolumeData(r, t); err != nil {
		return nil, err
	}
	dir, err := r.PrepareDir(c.dir, t)
	if err != nil {
		return nil, err
	}
	if err := c.fetchArtifacts(ctx, r, t, dir); err != nil {
		return nil, err
	}
	if err := c.storage.ApplySeeds(ctx, r, t, imageSource{c, r.Main.ID, r.Progress}); err != nil {
		return nil, err
	}
	if err := c.storage.PrepareRehearsal(ctx, r, imageSource{c, r.Main.ID, r.Progress}); err != nil {
		return nil, err
	}
	if err := c.storage.CheckMounted(t); err != nil {
		return nil, err
	}
	c.node.FingerprintHostPaths(t)
	if r.Inputs == nil {
		p := launch.Placement{Node: c.node.Describe(), Owner: c.drivers.Owner(), ID: r.ID, Dir: dir}
		return c.configureStart(r, t, p)
	}
	return r.Inputs.Prepare(ctx, r, t, dir, func(p launch.Placement) (*driver.Config, error) {
		return c.configureStart(r, t, p)
	})
}

// startInstance calls the driver. If the disk was full and removing images has made room, it tries once more.
func (c *Client) startInstance(ctx context.Context, r *launch.Request, cfg *driver.Config,
) (driver.Handle, time.Time, error) {
	h, at, err := c.network.StartInstance(ctx, r.Driver, cfg, r.Progress)
	if err == nil || c.cfg.KeepImages {
		return h, at, err
	}
	if c.images.MakeRoomAfter(ctx, r.Driver, err) {
		return c.network.StartInstance(ctx, r.Driver, cfg, r.Progress)
	}
	return h, at, err
}

// configureStart returns the driver configuration for the main instance or hook.
func (c *Client) configureStart(r *launch.Request, t *api.Task, p launch.Placement) (cfg *driver.Config, err error) {
	if hook := t.Part(r.Instance.Part); hook != nil {
		cfg, err = launch.ConfigureHook(r.Job, r.Main, r.Instance, t, hook, p)
	} else {
		cfg, err = launch.Configure(r.Job, r.Main, t, p)
	}
	if err == nil {
		err = c.enforceAccess(r.Driver.Name(), cfg)
	}
	if err == nil {
		err = r.Driver.CheckOptions(cfg.Options)
	}
	if err != nil {
		return nil, launch.PermanentFailure(err)
	}
	cfg.DiscardsVolumes = r.Job.IsConsole() || !slices.Contains(t.ImageUsers(), r.Instance.Part)
	cfg.Volumes = slices.Concat(cfg.Volumes, c.artifactMounts(cfg.Job, t), c.storage.RehearsalMounts(r))
	if owner := t.NetworkOwner(); owner != "" {
		cfg.NetworkOf = r.NetworkOf
		if cfg.NetworkOf == "" {
			return nil, fmt.Errorf("cannot join the network of task %s: it is not running", owner)
		}
	}
	launch.ConfigureOneOff(cfg, r.Job, r.Console)
	cfg.ImageSource = imageSource{c, r.Main.ID, r.Progress}
	return cfg, nil
}

// enforceAccess checks an instance against the node's own configuration before each start, and resolves the paths of
// its volumes. The scheduler's checks are not enough, because the configuration or the file system may have changed
// since, and image names can contain variables.
func (c *Client) enforceAccess(driverName string, cfg *driver.Config) error {
	namespace := api.NamespaceOf(cfg.Job)
	cfg.Access = c.node.Settings().Access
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
	if c.cfg.EdgeProcess == nil {
		return nil
	}
	for _, b := range ports {
		p, _ := t.Port(b.Label)
		address := c.node.Describe().PortAddress()
		hostNetworkOnOtherAddress := api.TraitsOf(t.Driver).HostNetwork() && address != c.cfg.Address
		if p.IsPublic() || hostNetworkOnOtherAddress {
			address = ""
		}
		for port := range b.HostPorts() {
			taken := c.cfg.EdgeProcess.UsesPort(address, port, p.UDP())
			if !taken && p.Address != "" {
				taken = c.cfg.EdgeProcess.UsesPort(p.Address, port, p.UDP())
			}
			if taken {
				return &driver.StartError{Failure: model.FailurePortTaken, Port: port, Holder: reason.PortEdge.New(),
					Err: fmt.Errorf("port %d on %s is in use", port, c.cfg.Address)}
			}
		}
	}
	return nil
}
