package docker

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"time"

	"cube/client/driver"
)

var _ driver.Engine = (*Driver)(nil)

// Ping implements driver.Engine.
func (d *Driver) Ping(ctx context.Context) error {
	if err := d.negotiate(ctx); err != nil {
		return err
	}
	// An engine that is shutting down refuses new connections, but still serves the idle ones, which this closes.
	_ = d.engine().Close()
	err := d.followUpgrade(ctx)
	if err == nil && d.infoFailed.Load() { // Docker answers pings even while containerd hangs.
		_, err = d.engine().Info(ctx)
	}
	if err != nil {
		return errors.New(unreachable(d.engine().DaemonHost(), err))
	}
	return nil
}

// processGroups caches the control groups of all processes, so that one pass over /proc serves all containers.
type processGroups struct {
	mu    sync.Mutex // guards the fields below
	read  time.Time
	names []byte
}

// Alive implements driver.Engine. A container's control group is named after its ID.
func (d *Driver) Alive(h driver.Handle) bool {
	g := &d.groups
	g.mu.Lock()
	defer g.mu.Unlock()
	if time.Since(g.read) > time.Second {
		g.names = nil
		files, _ := filepath.Glob("/proc/[0-9]*/cgroup") // the pattern is valid
		for _, file := range files {
			names, _ := os.ReadFile(file) // the process may have exited
			g.names = append(g.names, names...)
		}
		g.read = time.Now()
	}
	return bytes.Contains(g.names, []byte(h.Data))
}
