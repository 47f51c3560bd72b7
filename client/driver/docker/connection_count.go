package docker

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"

	"cube/api"
	"cube/client/driver"
	"cube/client/driver/netns"
)

// Connections implements driver.Driver. It ignores connections over the container's loopback interface, because
// sidecars keep those open until the main container has exited.
func (d *Driver) Connections(ctx context.Context, h driver.Handle, ports []api.PortBinding) (int, error) {
	proc, err := d.procDir(ctx, h)
	if proc == "" {
		return 0, err
	}
	return driver.CountConnections(ctx, proc, func(local netip.AddrPort) bool {
		return !local.Addr().IsLoopback() &&
			slices.ContainsFunc(ports, func(p api.PortBinding) bool {
				return cmp.Or(p.To, p.Host) == int(local.Port())
			})
	})
}

// Listening implements driver.SocketLister.
func (d *Driver) Listening(ctx context.Context, h driver.Handle, _ []api.PortBinding) (driver.Sockets, error) {
	proc, err := d.cachedProcDir(ctx, h)
	if proc == "" {
		return driver.Sockets{}, err
	}
	addresses, err := netns.Listeners(ctx, proc)
	return driver.Sockets{Addresses: addresses}, err
}

// maxCachedProcs is about the number of containers that fit on a bridge.
const maxCachedProcs = 1024

// cachedProcDir is like procDir, but only asks the engine once for as long as the process lives.
func (d *Driver) cachedProcDir(ctx context.Context, h driver.Handle) (string, error) {
	if proc, ok := d.procs.Get(h.Data); ok && runsIn(proc, h.Data) {
		return proc, nil
	}
	proc, err := d.procDir(ctx, h)
	if proc != "" {
		d.procs.Add(h.Data, proc)
	}
	return proc, err
}

// runsIn reports whether the process with the given directory belongs to the container.
func runsIn(proc, container string) bool {
	groups, _ := os.ReadFile(proc + "/cgroup") // The process may have exited.
	return strings.Contains(string(groups), container)
}

// procDir returns the directory in /proc of a container's first process, or "" if the container is not running.
func (d *Driver) procDir(ctx context.Context, h driver.Handle) (string, error) {
	if err := d.negotiate(ctx); err != nil {
		return "", err
	}
	full, err := d.inspect(ctx, h.Data)
	if isNotFound(err) || (err == nil && !full.State.Running) {
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("failed to inspect container %.12s: %w", h.Data, err)
	}
	if runtime := full.Config.Labels[labelRuntime]; runtime != "" {
		return "", api.Errorf(api.CodeNotSupported, "the agent can't look into containers of the runtime %s", runtime)
	}
	// With a remote engine, the process ID may belong to an unrelated process on this machine.
	proc := fmt.Sprintf("/proc/%d", full.State.Pid)
	if !runsIn(proc, full.ID) {
		return "", api.Errorf(api.CodeNotSupported, "processes in container %.12s are not visible to the agent", h.Data)
	}
	return proc, nil
}
