package convert

import (
	"slices"

	"cube/api"
)

func (s *service) readShmSize(e entry) {
	if v, ok := s.constant(e.value, s.path+".shm_size"); ok {
		s.task.ensure("config", e.line).attr("shm_size", quote(binarySize(v)), e.line).named(s.path + ".shm_size")
	}
}

// readUlimits converts process limits. Each is a number, or a map with a soft and a hard limit.
func (s *service) readUlimits(e entry) {
	var limits []pair
	for _, l := range e.value.entries {
		values := []*tree{l.value}
		if l.value.isMap() {
			values = []*tree{l.value.get("soft"), l.value.get("hard")}
		}
		if slices.ContainsFunc(values, func(t *tree) bool { return t.scalar() == "" }) {
			s.drop(l.line, "ulimits."+short(l.key), "must be a number, or have a soft and a hard limit", "")
			continue
		}
		path := s.path + ".ulimits." + short(l.key)
		limit, ok := s.constant(values[0], path)
		if ok && len(values) == 2 {
			var hard string
			hard, ok = s.constant(values[1], path)
			limit += ":" + hard
		}
		if !ok {
			continue
		}
		if _, err := api.ParseUlimits(map[string]any{l.key: limit}); err != nil {
			s.drop(l.line, "ulimits."+short(l.key), "a task "+err.Error(), "")
			continue
		}
		limits = append(limits, pair{l.key, quote(limit), l.line})
	}
	setOption(s.task, "ulimits", limits, e.line)
}

func (s *service) readSysctls(e entry) {
	setOption(s.task, "sysctls", s.safeSysctls(s.path+".sysctls", s.labels(e)), e.line)
}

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
