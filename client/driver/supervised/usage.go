package supervised

import (
	"context"

	"cube/api"
	"cube/client/driver"
	"cube/client/driver/cgroup"
)

func (d *Driver) notRunning(h driver.Handle) error {
	return api.Errorf(api.CodeConflict, "instance %s is not running", d.text.Format(h.Key.Allocation))
}

var _ cgroup.Finder = (*Driver)(nil)

// Cgroup implements cgroup.Finder.
func (d *Driver) Cgroup(_ context.Context, h driver.Handle) (cgroup.Group, error) {
	run, err := d.Running(h)
	if err != nil {
		return cgroup.Group{}, err
	}
	return group{dirs: run.Cgroups}.accounting(), nil
}

// Usage reads the instance's cgroup counters; see driver.Driver.
func (d *Driver) Usage(ctx context.Context, h driver.Handle) (driver.Usage, error) {
	g, err := d.Cgroup(ctx, h)
	if err != nil {
		return driver.Usage{}, err
	}
	u, ok := g.Usage()
	if !ok {
		return u, api.Errorf(api.CodeNotSupported, "resource usage is unavailable because instance %s has no cgroup",
			d.text.Format(h.Key.Allocation))
	}
	return u, nil
}
