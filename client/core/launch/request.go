// Package launch turns a task into a driver's configuration: its environment, mounts, network and directory.
package launch

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/client/core/device"
	"cube/client/core/instance"
	"cube/client/driver"
	"cube/internal/model"
)

// Request describes an instance to start.
type Request struct {
	Main     *instance.State // the main allocation
	Instance *instance.State // the main allocation or the hook being started
	Job      *api.Job        // nil if decoding failed
	JobErr   error
	Driver   driver.Driver
	ID       string // the user-facing allocation ID
	Inputs   Inputs // nil unless the task has secrets, sensitive values or templates
	Progress driver.Progress

	NetworkOf string          // the running container of api.Task.NetworkOwner, if there is one
	Console   *driver.Console // nil unless the allocation is a console
}

// Inputs provides an allocation's secrets and templates; see package secrets.
type Inputs interface {
	// Prepare renders them, and calls configure with the resulting placement. It then writes and mounts the files.
	Prepare(ctx context.Context, r *Request, t *api.Task, dir string,
		configure func(Placement) (*driver.Config, error)) (*driver.Config, error)
	// SecretFiles returns the task's secret files, decrypted.
	SecretFiles(ctx context.Context, r *Request) ([]api.SecretFile, error)
	// RedactError removes the secrets from a driver's error.
	RedactError(error) error
}

// PermanentFailure marks an error that a quick retry won't fix.
func PermanentFailure(err error) error {
	return &driver.StartError{Failure: model.FailureStart, Permanent: true, Err: err}
}

// Placement holds the node-specific parts of an instance's configuration.
type Placement struct {
	Node       *api.Node
	Owner      driver.Owner
	ID         string // the user-facing allocation ID
	Dir        string // the allocation directory
	SecretsDir string // secrets directory as seen by the instance; "" if there is none
	// Env, if set, is the task's own environment with all secrets and variables interpolated.
	Env map[string]string
}

// Task returns the allocation's task. It returns an error if the task or the requested hook doesn't exist.
func (r *Request) Task() (*api.Task, error) {
	a, name := r.Main, r.Instance.Part
	var t *api.Task
	if r.Job != nil {
		t = r.Job.Task(a.Task).ForSlot(a.Slot)
	}
	if t == nil && r.JobErr != nil {
		return nil, fmt.Errorf("failed to decode version %d of job %s: %w", a.Version, a.Job, r.JobErr)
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

// Configure returns the driver configuration for the next instance of an allocation. It returns an error if the task
// uses an unknown ${name}, or if a device or volume no longer exists.
func Configure(j *api.Job, a *instance.State, t *api.Task, p Placement) (*driver.Config, error) {
	n := p.Node
	env, dirs := RuntimeEnv(j, a, t, p)
	// Images are pulled by the host, so their names must be interpolated with the host's address. Do this before
	// switching to the address that the instance sees.
	i := Interpolator{Lookup: VariablesOf(env, n, n.Address)}
	images := imagesOf(t, a.Part == "", &i)
	i.Lookup = VariablesOf(env, n, NodeAddress(n, t.Driver))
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
		Owner: p.Owner, Key: a.Key(), ID: p.ID, Job: a.Job, Task: a.Task, Slot: a.Slot, Version: a.Version,
		Image: images[0].Name, Command: i.Text(t.Command), Args: i.list(t.Args), User: i.Text(t.User),
		WorkDir: i.Text(t.WorkDir), Images: images, NoHost: j.NoHost, NodeName: p.Node.Name,
		Network: Network(j, a, t, n),
		Devices: devices, Volumes: volumes, Resources: t.Resources, Dir: p.Dir, Env: env,
		KillSignal: t.KillSignal, KillTimeout: t.KillTimeout,
	}
	if len(t.Config) > 0 {
		c.Options = i.value(t.Config).(map[string]any)
	}
	firstMainContainer := a.Slot == 0 && a.Part == ""
	if firstMainContainer && t.ContainerName() != "" && j.CheckContainerName(t) == nil {
		c.ContainerName = t.ContainerName()
	}
	addTaskEnv(env, t, p.Env, &i) // do this last so that the task's own variables can't be referenced
	if i.TooLarge() {
		return nil, ErrRenderedTooLarge
	}
	if len(i.Unknown) > 0 {
		slices.Sort(i.Unknown)
		names := strings.Join(slices.Compact(i.Unknown), "}, ${")
		return nil, fmt.Errorf("unknown variables on node %s: ${%s}", n.Name, names)
	}
	return c, nil
}

// imagesOf returns the images required by an instance. The instance's own image comes first; see driver.Config.Images.
func imagesOf(t *api.Task, main bool, i *Interpolator) []driver.ImageUse {
	images := []driver.ImageUse{{Name: i.Text(t.Image), Written: t.Image}}
	if !main {
		return images
	}
	for n := range t.Parts {
		if p := &t.Parts[n]; p.Kind != api.KindPrestart && p.Image != "" {
			// Prestart hooks have already run, so only sidecar and poststop images are needed.
			images = append(images,
				driver.ImageUse{Name: i.Text(p.Image), Written: p.Image, Part: string(p.Kind) + " " + p.Name})
		}
	}
	return images
}

// ConfigureHook returns the driver configuration for hook h in allocation a. The main instance's ports are passed to
// the hook as environment variables, but the hook does not publish them.
func ConfigureHook(
	j *api.Job, a, h *instance.State, t *api.Task, hook *api.TaskPart, p Placement,
) (*driver.Config, error) {
	withPorts := *h
	withPorts.Ports = a.Ports
	c, err := Configure(j, &withPorts, hook.AsTask(t), p)
	if err != nil {
		return nil, err
	}
	c.Ports, c.Env["CUBE_PART_NAME"] = nil, hook.Name
	c.KillSignal = t.KillSignal
	c.KillTimeout = t.KillTimeout
	if hook.Kind == api.KindSidecar {
		c.NetworkOf = a.Instance.Data
	}
	return c, nil
}

// driverDevices returns the devices assigned to the allocation. It returns an error if any of them is no longer present
// on the node.
func driverDevices(a *instance.State, n *api.Node) ([]driver.Device, error) {
	var out []driver.Device
	for _, claim := range a.Devices {
		i := slices.IndexFunc(n.Devices, func(g api.DeviceGroup) bool {
			return g.Type == claim.Type && slices.Contains(g.IDs, claim.ID)
		})
		if i < 0 {
			return nil, fmt.Errorf("node %s no longer has %s %s", n.Name, claim.Type, claim.ID)
		}
		g := &n.Devices[i]
		out = append(out, driver.Device{DeviceClaim: claim, Vendor: device.Vendor(g), Path: device.Path(g, claim.ID)})
	}
	return out, nil
}

// driverVolumes returns the task's volumes. It returns an error if a volume no longer exists on the node or the
// requested access mode is no longer allowed.
func driverVolumes(j *api.Job, t *api.Task, n *api.Node) ([]driver.Volume, error) {
	var out []driver.Volume
	for i := range t.Volumes {
		v := &t.Volumes[i]
		why := n.LacksVolume(j, v)
		if why == "" && n.Volume(v.Source) == nil {
			why = reason.VolumeMissing.New(v.Source)
		}
		if why != "" {
			return nil, fmt.Errorf("on node %s: %s", n.Name, wording.Reason(why))
		}
		configured := n.Volume(v.Source).IsConfigured()
		subpath := v.MountedPath()
		if configured && subpath != "" { // A subpath would bypass the checks of the host's paths.
			return nil, fmt.Errorf("volume %s comes from the node's configuration, so it can't have a subpath", v.Source)
		}
		written := slices.ContainsFunc(j.ForSlot(v.Slot).Tasks, func(t *api.Task) bool { return t.Writes(v.Source) })
		writtenOrBound := written || v.Bound
		out = append(out, driver.Volume{Name: v.Name, Path: n.Volume(v.Source).Path, Destination: v.Destination,
			ReadOnly: v.Reads(), Source: v.Source, Configured: configured, Subpath: subpath,
			NoCopy: !v.CopiesImage(), Own: !configured && writtenOrBound, NoWriter: !written && v.Bound})
	}
	for _, m := range t.SharedMounts {
		if why := n.LacksSharedDirectory(j, &m); why != "" {
			return nil, fmt.Errorf("on node %s: %s", n.Name, wording.Reason(why))
		}
		out = append(out, driver.Volume{Name: m.Name, Path: n.SharedDirectory(m.Source).Path,
			Destination: m.Destination, ReadOnly: m.Reads(), Source: m.Source, Configured: true, NoCopy: true})
	}
	return out, nil
}
