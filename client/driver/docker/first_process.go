package docker

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/docker/docker/api/types/container"

	"cube/api"
	"cube/client/driver"
	"cube/client/driver/cgroup"
)

// maxCachedProcs is about the number of containers that fit on a bridge.
const maxCachedProcs = 1024

// firstProcess is the process through which the agent looks at a container, without keeping the engine busy.
type firstProcess struct {
	dir     string       // in /proc; "" if the agent can't see the process
	group   cgroup.Group // zero if the agent can't see it
	runtime string       // see labelRuntime
}

// findProcess returns nil if the container is not running. It only asks the engine if the process is unknown or gone.
func (d *Driver) findProcess(ctx context.Context, id string) (*firstProcess, error) {
	if p, ok := d.procs.Get(id); ok && runsIn(p.dir, id) {
		return p, nil
	}
	if err := d.negotiate(ctx); err != nil {
		return nil, err
	}
	full, err := d.inspect(ctx, id)
	if isNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("failed to inspect container %.12s: %w", id, err)
	}
	if !full.State.Running {
		return nil, nil
	}
	return d.noteProcess(full), nil
}

// noteProcess remembers a container's first process if the agent can see it.
func (d *Driver) noteProcess(c container.InspectResponse) *firstProcess {
	p := &firstProcess{runtime: c.Config.Labels[labelRuntime]}
	dir := fmt.Sprint("/proc/", c.State.Pid)
	if !runsIn(dir, c.ID) { // With a remote engine, the ID may belong to an unrelated process on this machine.
		return p
	}
	p.dir = dir
	g, ok := cgroup.Of(dir+"/cgroup", cgroup.Root)
	ownGroup := strings.Contains(g.Memory, c.ID) && strings.Contains(g.CPU, c.ID)
	if ok && ownGroup {
		p.group = g
	}
	d.procs.Add(c.ID, p)
	return p
}

// runsIn reports whether the process with the given directory belongs to the container.
func runsIn(proc, container string) bool {
	groups, _ := os.ReadFile(proc + "/cgroup") // The process may have exited.
	return strings.Contains(string(groups), container)
}

// procDir returns the directory in /proc of a container's first process, or "" if the container is not running.
func (d *Driver) procDir(ctx context.Context, h driver.Handle) (string, error) {
	p, err := d.findProcess(ctx, h.Data)
	switch {
	case p == nil:
		return "", err
	case p.runtime != "":
		return "", api.Errorf(api.CodeNotSupported, "the agent can't look into containers of the runtime %s", p.runtime)
	case p.dir == "":
		return "", api.Errorf(api.CodeNotSupported, "processes in container %.12s are not visible to the agent", h.Data)
	}
	return p.dir, nil
}
