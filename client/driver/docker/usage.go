package docker

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/docker/docker/api/types/container"

	"cube/api"
	"cube/client/driver"
	"cube/client/driver/cgroup"
)

func (d *Driver) notRunning(h driver.Handle) error {
	return api.Errorf(api.CodeConflict, "instance %s is not running", d.text.Format(h.Key.Allocation))
}

// Usage returns a container's current resource usage; see driver.Driver. It reads the container's cgroup directly,
// because the engine samples only once a second and blocks callers until the next sample. For a remote engine, Usage
// falls back to the API.
func (d *Driver) Usage(ctx context.Context, h driver.Handle) (driver.Usage, error) {
	if u, ok := d.measured.read(h.Data); ok {
		return u, nil
	}
	g, err := d.Cgroup(ctx, h)
	if err != nil {
		return driver.Usage{}, err
	}
	if u, ok := g.Usage(); ok {
		d.measured.remember(h.Data, g)
		return u, nil
	}
	return d.engineUsage(ctx, h)
}

var _ cgroup.Finder = (*Driver)(nil)

// Cgroup implements cgroup.Finder.
func (d *Driver) Cgroup(ctx context.Context, h driver.Handle) (cgroup.Group, error) {
	if err := d.negotiate(ctx); err != nil {
		return cgroup.Group{}, err
	}
	full, err := d.inspect(ctx, h.Data)
	if isNotFound(err) || (err == nil && !full.State.Running) {
		return cgroup.Group{}, d.notRunning(h)
	}
	if err != nil {
		return cgroup.Group{}, fmt.Errorf("failed to inspect container %.12s: %w", h.Data, err)
	}
	g, ok := cgroup.Of(fmt.Sprintf("/proc/%d/cgroup", full.State.Pid), cgroup.Root)
	if !ok || !strings.Contains(g.Memory, full.ID) || !strings.Contains(g.CPU, full.ID) {
		return cgroup.Group{}, nil
	}
	return g, nil
}

func (d *Driver) engineUsage(ctx context.Context, h driver.Handle) (driver.Usage, error) {
	ctx, cancel := d.withTimeout(ctx)
	defer cancel()
	resp, err := d.engine().ContainerStatsOneShot(ctx, h.Data)
	if isNotFound(err) {
		return driver.Usage{}, d.notRunning(h)
	}
	if err != nil {
		return driver.Usage{}, fmt.Errorf("failed to get stats for container %.12s: %w", h.Data, err)
	}
	defer resp.Body.Close()
	var s container.StatsResponse
	if err := json.NewDecoder(resp.Body).Decode(&s); err != nil {
		return driver.Usage{}, fmt.Errorf("failed to read stats for container %.12s: %w", h.Data, err)
	}
	if s.Read.IsZero() || s.MemoryStats.Usage == 0 {
		return driver.Usage{}, d.notRunning(h) // the engine reports zero if the container has exited
	}
	stats := s.MemoryStats.Stats
	// Only cgroup v1 has the totals, which also cover subgroups.
	files := max(stats["total_active_file"]+stats["total_inactive_file"], stats["active_file"]+stats["inactive_file"])
	return driver.Usage{
		CPU:    time.Duration(s.CPUStats.CPUUsage.TotalUsage),
		Memory: int64(s.MemoryStats.Usage - min(files, s.MemoryStats.Usage)),
		At:     s.Read,
	}, nil
}

// measuredGroups remembers the cgroups of containers, so that regular measurements don't keep the engine busy.
type measuredGroups struct {
	mu     sync.Mutex
	groups map[string]cgroup.Group // by container ID
	since  time.Time
}

// read fails once the container has exited, because the engine then removes its cgroup.
func (m *measuredGroups) read(container string) (driver.Usage, bool) {
	m.mu.Lock()
	g := m.groups[container]
	m.mu.Unlock()
	return g.Usage()
}

func (m *measuredGroups) remember(container string, g cgroup.Group) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if time.Since(m.since) > time.Hour { // forgets the containers that are gone
		m.groups = map[string]cgroup.Group{}
		m.since = time.Now()
	}
	m.groups[container] = g
}
