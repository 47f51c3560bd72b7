package client

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"cube/api"
	"cube/client/driver"
	"cube/client/migrate"
)

// startRequest describes an instance to start.
type startRequest struct {
	main     *allocation // the main allocation
	instance *allocation // the main allocation or the hook being started
	spec     *spec
	driver   driver.Driver
	id       string             // the user-facing allocation ID
	previous []migrate.Previous // see runner.previousData
	inputs   *inputState        // nil unless the task has secrets, sensitive values or templates
	progress driver.Progress

	predecessors []api.ID        // see driver.Config.Previous
	console      *driver.Console // nil unless the allocation is a console
}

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
	if err := c.createVolumes(r.spec.job, t, r.main); err != nil {
		return nil, err
	}
	dir, err := c.prepareDir(r, t)
	if err != nil {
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

func permanentFailure(err error) error {
	return &driver.StartError{Failure: api.FailureStart, Permanent: true, Err: err}
}

// placement holds the node-specific parts of an instance's configuration.
type placement struct {
	node       *api.Node
	owner      driver.Owner
	id         string // the user-facing allocation ID
	dir        string // the allocation directory
	secretsDir string // secrets directory as seen by the instance; "" if there is none
	// env, if set, is the task's own environment with all secrets and variables interpolated.
	env map[string]string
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
		cfg.ImageVolumesOf = r.main.imageVolumeOwner()
	}
	cfg.Previous = r.predecessors
	configureOneOff(cfg, r.spec.job, r.console)
	cfg.ImageSource = imageSource{c, r.main.ID, r.progress}
	return cfg, nil
}

// task returns the allocation's task. It returns an error if the task or the requested hook doesn't exist.
func (r *startRequest) task() (*api.Task, error) {
	a, name := r.main, r.instance.Part
	t := r.spec.task(a.Task)
	if t == nil && r.spec.err != nil {
		return nil, fmt.Errorf("failed to decode version %d of job %s: %w", a.Version, a.Job, r.spec.err)
	}
	if t == nil {
		return nil, fmt.Errorf("version %d of job %s has no task %s", a.Version, a.Job, a.Task)
	}
	if name != "" && t.Part(name) == nil {
		return nil, fmt.Errorf("task %s in version %d of job %s has no sidecar or hook %s", a.Task, a.Version,
			a.Job, name)
	}
	return t, nil
}

// configure returns the driver configuration for the next instance of an allocation. It returns an error if the task
// uses an unknown ${name}, or if a device or volume no longer exists.
func configure(j *api.Job, a *allocation, t *api.Task, p placement) (*driver.Config, error) {
	n := p.node
	env, dirs := runtimeEnv(j, a, t, p)
	// Images are pulled by the host, so their names must be interpolated with the host's address. Do this before
	// switching to the address that the instance sees.
	i := interpolator{lookup: variablesOf(env, n, n.Address)}
	images := imagesOf(t, a.Part == "", &i)
	i.lookup = variablesOf(env, n, nodeAddress(n, t.Driver))
	devices, err := driverDevices(a, n)
	if err != nil {
		return nil, err
	}
	volumes, err := driverVolumes(j, t, n)
	if err != nil {
		return nil, err
	}
	volumes = append(volumes, dirs...)
	c := &driver.Config{
		Owner: p.owner, Key: a.key(), ID: p.id, Job: a.Job, Task: a.Task, Slot: a.Slot, Version: a.Version,
		Image: images[0].Name, Command: i.text(t.Command), Args: i.list(t.Args), User: i.text(t.User),
		WorkDir: i.text(t.WorkDir), Images: images,
		Network: driver.Network{Address: n.Address, Alias: n.LoopbackAlias(), Ports: a.Ports},
		Devices: devices, Volumes: volumes, Resources: t.Resources, Dir: p.dir, Env: env,
	}
	for _, port := range t.Ports {
		if port.UDP() {
			c.UDP = append(c.UDP, port.Label)
		}
	}
	if len(t.Config) > 0 {
		c.Options = i.value(t.Config).(map[string]any)
	}
	addTaskEnv(env, t, p.env, &i) // do this last so that the task's own variables can't be referenced
	if i.tooLarge() {
		return nil, errRenderedTooLarge
	}
	if len(i.unknown) > 0 {
		slices.Sort(i.unknown)
		return nil, fmt.Errorf("unknown variables on node %s: ${%s}", n.Name, strings.Join(slices.Compact(i.unknown),
			"}, ${"))
	}
	return c, nil
}

// imagesOf returns the images required by an instance. The instance's own image comes first; see driver.Config.Images.
func imagesOf(t *api.Task, main bool, i *interpolator) []driver.ImageUse {
	images := []driver.ImageUse{{Name: i.text(t.Image), Written: t.Image}}
	for n := range t.Parts {
		if p := &t.Parts[n]; main && p.Kind != api.KindPrestart && p.Image != "" {
			// Prestart hooks have already run, so only sidecar and poststop images are needed.
			images = append(images,
				driver.ImageUse{Name: i.text(p.Image), Written: p.Image, Part: string(p.Kind) + " " + p.Name})
		}
	}
	return images
}

// configureHook returns the driver configuration for hook h in allocation a. The main instance's ports are passed to
// the hook as environment variables, but the hook does not publish them.
func configureHook(j *api.Job, a, h *allocation, t *api.Task, hook *api.TaskPart, p placement) (*driver.Config, error) {
	withPorts := *h
	withPorts.Ports = a.Ports
	c, err := configure(j, &withPorts, hook.AsTask(t), p)
	if err != nil {
		return nil, err
	}
	c.Ports, c.Env["CUBE_PART_NAME"] = nil, hook.Name
	if hook.Kind == api.KindSidecar {
		c.NetworkOf = a.Instance.Data
	}
	return c, nil
}
