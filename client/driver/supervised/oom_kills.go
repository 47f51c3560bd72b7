package supervised

import (
	"context"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"time"

	"cube/client/driver"
	"cube/client/driver/cgroup"
	"cube/internal/lib/signal"
)

const (
	// oomInterval is how often to read the kernel's kill counters. A program that the kernel has killed exits well
	// within this time.
	oomInterval = 2 * time.Second
	// survivedFile holds the number of out-of-memory kills that a run has survived. The supervisor doesn't blame the
	// program's exit on them, and a restarted agent doesn't report them again.
	survivedFile = "oom-survived"
)

var _ driver.OOMWatcher = (*Driver)(nil)

// WatchOOM implements driver.OOMWatcher. A run has survived a kill if its cgroup still exists one interval later.
func (d *Driver) WatchOOM(ctx context.Context, survived func(driver.Handle, bool)) error {
	var before map[string]int64 // by run directory
	for signal.Pause(ctx, oomInterval) {
		now := map[string]int64{}
		err := d.eachRun(func(dir string, s *Run) error {
			now[dir] = group{dirs: s.Cgroups}.accounting().OOMKills()
			kills := min(before[dir], now[dir])
			if kills == 0 || kills <= survivedKills(os.DirFS(dir)) {
				return nil
			}
			if err := saveSurvivedKills(dir, kills); err != nil {
				d.log.Warn("failed to record an out-of-memory kill", "dir", dir, "error", err)
			}
			survived(driver.Handle{Key: s.Labels.Key, Data: s.data()}, cgroup.NodeRanOut(d.RunName(s.Labels.Key)))
			return nil
		})
		if err != nil {
			return err
		}
		before = now
	}
	return ctx.Err()
}

func survivedKills(dir fs.FS) int64 {
	text, _ := fs.ReadFile(dir, survivedFile) // most runs have no such file
	n, _ := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
	return n
}

func saveSurvivedKills(dir string, n int64) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	return writeJSON(root, survivedFile, n)
}
