package client

import "cube/api"

// foundDevices is the result of the latest device fingerprint.
type foundDevices struct {
	groups  []api.DeviceGroup
	problem string // which devices are unavailable, and why
}

// fingerprintDevices detects the node's devices. The result is published by the next call to updateNode. Unless the
// "all" flag is set, detection only runs if the previous attempt reported a problem.
func (c *Client) fingerprintDevices(all bool) {
	c.mu.Lock()
	before := c.devices.problem
	c.mu.Unlock()
	if c.cfg.Devices == nil || !all && before == "" {
		return
	}
	var found foundDevices
	var err error
	if found.groups, err = c.cfg.Devices(); err != nil {
		found.problem = err.Error()
	}
	c.mu.Lock()
	c.devices = found
	c.mu.Unlock()
	if found.problem != "" && found.problem != before {
		c.log.Warn("some devices are not available to tasks", "reason", found.problem)
	}
}
