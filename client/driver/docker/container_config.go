package docker

import (
	"maps"
	"math"
	"slices"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/go-connections/nat"

	"cube/client/driver"
)

// containerConfig builds the Docker container configuration for an instance.
func (d *Driver) containerConfig(c *driver.Config, o *options) *container.Config {
	var env []string
	set := map[string]string{}
	maps.Copy(set, environment(c))
	for _, name := range o.emptyEnv {
		set[name] = ""
	}
	for _, k := range slices.Sorted(maps.Keys(set)) {
		env = append(env, k+"="+set[k])
	}
	for _, name := range o.unsetEnv {
		if _, isSet := set[name]; !isSet {
			env = append(env, name) // For Docker, a name alone removes the image's value.
		}
	}
	var command []string
	if c.Command != "" {
		command = append(command, c.Command)
	}
	exposed := nat.PortSet{}
	for port := range portBindings(c) {
		exposed[port] = struct{}{}
	}
	return &container.Config{
		Image:        c.Image,
		Entrypoint:   o.entrypoint,
		Cmd:          append(command, c.Args...),
		Env:          env,
		User:         c.User,
		WorkingDir:   c.WorkDir,
		Hostname:     o.hostname,
		Domainname:   o.passed.text("domainname"),
		Tty:          o.passed.flag("tty"),
		OpenStdin:    o.passed.flag("stdin_open"),
		ExposedPorts: exposed,
		Healthcheck:  noHealthCheck(),
		StopSignal:   c.KillSignal,
		StopTimeout:  new(int(math.Ceil(c.KillTimeout.Seconds()))),
		Labels:       d.labels(c, o),
	}
}
