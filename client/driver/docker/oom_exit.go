package docker

import (
	"context"
	"syscall"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/events"
	"github.com/docker/docker/api/types/filters"

	"cube/client/driver"
)

// An OOM event is attributed to a container's exit if it falls within this window around the exit. An older event means
// that the main process survived the OOM kill.
const (
	oomEarly = time.Second
	oomLate  = 200 * time.Millisecond
)

// checkOOM sets OOMKilled if the engine sent an out-of-memory event for the container. Docker's own flag is racy: it is
// only set if the OOM notification arrives before the exit notification.
func (d *Driver) checkOOM(ctx context.Context, id string, s *container.State) {
	if !hasEnded(s) || s.OOMKilled || s.ExitCode != 128+int(syscall.SIGKILL) {
		return
	}
	ctx, cancel := d.withTimeout(ctx)
	defer cancel()
	messages, errs := d.engine.Events(ctx, events.ListOptions{
		Since:   parseTime(s.FinishedAt).Add(-oomEarly).Format(time.RFC3339Nano),
		Until:   time.Now().Add(oomLate).Format(time.RFC3339Nano),
		Filters: filters.NewArgs(filters.Arg("container", id), filters.Arg("event", string(events.ActionOOM))),
	})
	select {
	case <-messages:
		s.OOMKilled = true
	case <-errs: // Either there was no OOM event or the engine did not respond.
	}
}

// exitOf returns the container's exit status. When a process is killed by a signal, Docker reports exit code 128 plus
// the signal number, which is indistinguishable from a normal exit with that code. If a container runs out of memory
// during startup, the engine reports only that it was killed.
func exitOf(s *container.State) driver.Exit {
	x := driver.Exit{Code: s.ExitCode, OOM: s.OOMKilled, Message: s.Error, FinishedAt: parseTime(s.FinishedAt)}
	if n := s.ExitCode - 128; n > 0 && n < 65 {
		x.Signal = n
	}
	if x.OOM && x.Signal == 0 && x.Code == 0 {
		x.Signal = int(syscall.SIGKILL)
	}
	return x
}
