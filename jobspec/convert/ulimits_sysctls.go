package convert

import (
	"cube/api"
)

// readKernelSettings converts the Docker driver's shm_size, ulimit and sysctl.
func (t *nomadTask) readKernelSettings(c *reader) {
	if size, ok := c.constant("shm_size"); ok {
		t.out.ensure("config", c.line).attr("shm_size", quote(binarySize(size)), c.line).named(c.path + ".shm_size")
	}
	setOption(t.out, "ulimits", c.pairs("ulimit"), c.line)
	setOption(t.out, "sysctls", t.safeSysctls(c.path+".sysctl", c.pairs("sysctl")), c.line)
}

// safeSysctls reports and removes the parameters that a task can't set, so that they don't invalidate the others.
func (c *conversion) safeSysctls(path string, all []pair) (safe []pair) {
	for _, p := range all {
		if api.SafeSysctl(p.key) {
			safe = append(safe, p)
		} else {
			c.drop(p.line, path+"."+short(p.key), "Cube only sets parameters that are safe in a container", "")
		}
	}
	return safe
}

// setOption sets a driver option that is a map, unless it is empty.
func setOption(task *node, key string, entries []pair, line int) {
	if len(entries) > 0 {
		task.ensure("config", line).pairs(key, entries, line)
	}
}
