// Package start prepares an instance's volumes, files and configuration, and calls its driver. The runner decides when.
package start

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"cube/api"
	"cube/client/core/driverset"
	"cube/client/core/fingerprint"
	"cube/client/core/launch"
	"cube/client/core/state"
	"cube/client/driver"
	"cube/client/images"
	"cube/client/network"
	"cube/client/storage"
	"cube/client/storage/volumestore"
)

// Starter takes an instance through the steps that precede its start. It is safe for concurrent use.
type Starter struct {
	NodeName  string
	Node      *fingerprint.Node
	Drivers   *driverset.Set
	Dir       *state.Dir // nil if the client has no data directory
	Images    *images.Service
	Network   *network.Connector
	Storage   *storage.Service
	HostPaths *volumestore.Guard // optional

	ImageSource        func(allocation api.ID, progress driver.Progress) driver.ImageSource
	MakeRoomForConsole func() error
}

// Prepare creates and populates the allocation directory and returns the driver configuration. Non-retryable
// failures are returned as a permanent driver.StartError.
func (s *Starter) Prepare(ctx context.Context, r *launch.Request) (*driver.Config, error) {
	t, err := r.Task()
	if err != nil {
		return nil, launch.PermanentFailure(err)
	}
	s.Network.ClaimWebPorts(ctx, t)
	if err := s.Network.CheckEdgePorts(t, r.Instance.Ports); err != nil {
		return nil, err
	}
	if r.Job.IsConsole() {
		if err := s.MakeRoomForConsole(); err != nil {
			return nil, err
		}
	}
	if err := s.Storage.CreateVolumes(r.Job, t, r.Main); err != nil {
		return nil, err
	}
	if err := s.Storage.AdmitVolumeData(r, t); err != nil {
		return nil, err
	}
	dir, err := r.PrepareDir(s.Dir, t)
	if err != nil {
		return nil, err
	}
	source := s.ImageSource(r.Main.ID, r.Progress)
	if err := s.Images.FetchArtifacts(ctx, r, t, dir, source); err != nil {
		return nil, err
	}
	if err := s.Storage.ApplySeeds(ctx, r, t, source); err != nil {
		return nil, err
	}
	if err := s.Storage.PrepareRehearsal(ctx, r, source); err != nil {
		return nil, err
	}
	if err := s.Storage.CheckMounted(t); err != nil {
		return nil, err
	}
	s.Node.FingerprintHostPaths(t)
	if r.Inputs == nil {
		p := launch.Placement{Node: s.Node.Describe(), Owner: s.Drivers.Owner(), ID: r.ID, Dir: dir}
		return s.configure(r, t, p)
	}
	return r.Inputs.Prepare(ctx, r, t, dir, func(p launch.Placement) (*driver.Config, error) {
		return s.configure(r, t, p)
	})
}

// Start calls the driver. If the disk was full and removing images has made room, it tries once more.
func (s *Starter) Start(ctx context.Context, r *launch.Request, cfg *driver.Config,
) (driver.Handle, time.Time, error) {
	h, at, err := s.Network.StartInstance(ctx, r.Driver, cfg, r.Progress)
	if err == nil {
		return h, at, nil
	}
	if s.Images.MakeRoomAfter(ctx, r.Driver, err) {
		return s.Network.StartInstance(ctx, r.Driver, cfg, r.Progress)
	}
	return h, at, err
}

// configure returns the driver configuration for the main instance or hook.
func (s *Starter) configure(r *launch.Request, t *api.Task, p launch.Placement) (cfg *driver.Config, err error) {
	if hook := t.Part(r.Instance.Part); hook != nil {
		cfg, err = launch.ConfigureHook(r.Job, r.Main, r.Instance, t, hook, p)
	} else {
		cfg, err = launch.Configure(r.Job, r.Main, t, p)
	}
	if err == nil {
		err = s.enforceAccess(r.Driver.Name(), cfg)
	}
	if err == nil {
		err = r.Driver.CheckOptions(cfg.Options)
	}
	if err != nil {
		return nil, launch.PermanentFailure(err)
	}
	cfg.DiscardsVolumes = r.Job.IsConsole() || !slices.Contains(t.ImageUsers(), r.Instance.Part)
	standby, err := s.Storage.StandbyMounts(r)
	if err != nil {
		return nil, launch.PermanentFailure(err)
	}
	cfg.Volumes = slices.Concat(cfg.Volumes, s.Images.ArtifactMounts(cfg.Job, t), s.Storage.RehearsalMounts(r), standby)
	if owner := t.NetworkOwner(); owner != "" {
		cfg.NetworkOf = r.NetworkOf
		if cfg.NetworkOf == "" {
			return nil, fmt.Errorf("cannot join the network of task %s: it is not running", owner)
		}
	}
	launch.ConfigureOneOff(cfg, r.Job, r.Console)
	cfg.NamesOf = cmp.Or(r.Job.ProjectJob(), cfg.NamesOf)
	cfg.ImageSource = s.ImageSource(r.Main.ID, r.Progress)
	return cfg, nil
}

// enforceAccess checks an instance against the node's own configuration before each start, and resolves the paths of
// its volumes. The scheduler's checks are not enough, because the configuration or the file system may have changed
// since, and image names can contain variables.
func (s *Starter) enforceAccess(driverName string, cfg *driver.Config) error {
	namespace := api.NamespaceOf(cfg.Job)
	cfg.Access = s.Node.Settings().Access
	if !cfg.Access.AllowsDriver(namespace, driverName) {
		return fmt.Errorf("namespace %s may not use driver %s on node %s", namespace, driverName, s.NodeName)
	}
	for _, image := range cfg.Images {
		if !cfg.Access.AllowsImage(namespace, cfg.NoHost, image.Name) {
			return fmt.Errorf("namespace %s may not use image %s on node %s", namespace, image.Name, s.NodeName)
		}
	}
	var volumes []driver.Volume
	for _, v := range cfg.Volumes {
		if !v.Configured || s.HostPaths == nil {
			volumes = append(volumes, v)
			continue
		}
		mounts, err := s.HostPaths.Mounts(v)
		if err != nil {
			return fmt.Errorf("volume %s: %w", v.Name, err)
		}
		volumes = append(volumes, mounts...)
	}
	cfg.Volumes = volumes
	return nil
}
