package client

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/client/driver/cgroup"
	"cube/internal/lib/priority"
)

// cgroupDriver has a directory that stands in for the cgroup of each part.
type cgroupDriver struct {
	driver.Driver
	dirs map[string]string
}

func (d cgroupDriver) Cgroup(_ context.Context, h driver.Handle) (cgroup.Group, error) {
	return cgroup.Group{Memory: d.dirs[h.Key.Part], CPU: d.dirs[h.Key.Part]}, nil
}

func TestScoreFollowsUsage(t *testing.T) {
	process := exec.Command("sleep", "600")
	if err := process.Start(); err != nil {
		t.Fatal(err)
	}
	defer process.Wait()
	defer process.Process.Kill()
	pid := process.Process.Pid
	for _, part := range []string{"", "proxy"} {
		dir := t.TempDir()
		inWorld(t, func(t *testing.T, w *world) {
			write := func(file string, values ...any) {
				if err := os.WriteFile(filepath.Join(dir, file), fmt.Append(nil, values...), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			write("../memory.max", 500<<20)
			write("cgroup.procs", pid)
			w.tune = func(c *Config) {
				c.NewDrivers = func(o driver.Owner) ([]driver.Driver, error) {
					return []driver.Driver{cgroupDriver{w.engine.Driver(o), map[string]string{part: dir}}}, nil
				}
			}
			j := job(nil, sidecar("proxy", nil))
			resources := &j.Tasks[0].Resources
			if part != "" {
				resources = &j.Tasks[0].Parts[0].Resources
			}
			*resources = api.Resources{CPU: 100, Memory: 100, MemoryMax: 400}
			w.up()
			w.s.place(w.c.NodeID(), j, 0)
			for _, c := range []struct{ used, cached, want int }{{90, 0, 700}, {110, 0, 1000}, {300, 250, 700}} {
				write("memory.current", c.used<<20)
				write("memory.stat", "active_file ", c.cached<<20)
				w.after(5 * time.Second)
				if got := priority.Score(pid); got != c.want {
					t.Errorf("part %q with %+v has the score %d", part, c, got)
				}
			}
		})
	}
}
