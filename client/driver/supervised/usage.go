package supervised

import (
	"context"

	"cube/api"
	"cube/client/driver"
)

func (d *Driver) notRunning(h driver.Handle) error {
	return api.Errorf(api.CodeConflict, "instance %s is not running", d.text.Format(h.Key.Allocation))
}

// Usage reads the instance's cgroup counters; see driver.Driver.
func (d *Driver) Usage(_ context.Context, h driver.Handle) (driver.Usage, error) {
	run, program, err := d.running(h)
	if err != nil {
		return driver.Usage{}, err
	}
	program.close()
	u, ok := group{dirs: run.Cgroups}.accounting().Usage()
	if !ok {
		return u, api.Errorf(api.CodeNotSupported, "resource usage is unavailable because instance %s has no cgroup",
			d.text.Format(h.Key.Allocation))
	}
	return u, nil
}
