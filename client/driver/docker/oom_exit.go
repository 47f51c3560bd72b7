package docker

import (
	"context"
	"strconv"
	"syscall"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/events"
	"github.com/docker/docker/api/types/filters"

	"cube/client/driver"
	"cube/client/driver/cgroup"
)

// An OOM event is attributed to a container's exit if it falls within this window around the exit. An older event means
// that the main process survived the OOM kill. A busy engine can take seconds to notice an exit.
const (
	oomEarly = 5 * time.Second
	oomLate  = 200 * time.Millisecond
)

// checkOOM corrects OOMKilled from the engine's events. Docker's own flag is missing if the OOM notification arrives
// after the exit notification, and it stays set after a kill that the main process survived. On cgroup v1, Docker
// isn't notified at all if the whole machine runs out.
func (d *Driver) checkOOM(ctx context.Context, id string, s *container.State) {
	if !hasEnded(s) {
		return
	}
	if !s.OOMKilled && s.ExitCode != 128+int(syscall.SIGKILL) {
		return
	}
	oom := !s.OOMKilled && cgroup.NodeRanOut(id)
	died := false
	since, until := parseTime(s.FinishedAt).Add(-oomEarly), time.Now().Add(oomLate)
	err := d.eventsBetween(ctx, since, until, filters.NewArgs(filters.Arg("container", id)), func(m events.Message) {
		switch m.Action {
		case events.ActionOOM:
			oom = true
		case events.ActionKill:
			oom = oom && m.Actor.Attributes["signal"] != strconv.Itoa(int(syscall.SIGKILL))
		case events.ActionDie:
			died = true
		}
	})
	remembersExit := died && err == nil // If the engine has forgotten the exit, its flag is all we have.
	if oom || remembersExit {
		s.OOMKilled = oom
	}
}

var _ driver.OOMWatcher = (*Driver)(nil)

// WatchOOM implements driver.OOMWatcher. A container has survived an OOM event if it still runs oomEarly later.
func (d *Driver) WatchOOM(ctx context.Context, survived func(driver.Handle, bool)) error {
	if err := d.negotiate(ctx); err != nil {
		return err
	}
	stream, opened, cancel := d.withStartTimeout(ctx)
	defer cancel()
	messages, errs := d.engine().Events(stream, events.ListOptions{Filters: d.ownFilters(
		filters.Arg("type", string(events.ContainerEventType)), filters.Arg("event", string(events.ActionOOM)),
	)})
	opened()
	pending := map[driver.Handle]time.Time{} // when to look at each container
	var tick <-chan time.Time
	for {
		select {
		case m := <-messages:
			if h, ok := d.handle(m.Actor.ID, m.Actor.Attributes); ok && pending[h].IsZero() {
				pending[h] = time.Now().Add(oomEarly)
			}
		case now := <-tick:
			tick = nil
			for h, due := range pending {
				if now.Before(due) {
					continue
				}
				delete(pending, h)
				if d.outlived(ctx, h, due) && !d.wasSpared(ctx, h) {
					survived(h, cgroup.NodeRanOut(h.Data))
				}
			}
		case err := <-errs:
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
		if tick == nil && len(pending) > 0 {
			tick = time.After(time.Second)
		}
	}
}

// wasSpared reports whether the kernel is known to have killed nothing in the container. On cgroup v1, all containers
// get an event when their parent group is full.
func (d *Driver) wasSpared(ctx context.Context, h driver.Handle) bool {
	g, _ := d.Cgroup(ctx, h)
	return g.Memory != "" && g.OOMKills() == 0
}

// outlived reports whether the container was still running at the given time.
func (d *Driver) outlived(ctx context.Context, h driver.Handle, at time.Time) bool {
	full, err := d.inspect(ctx, h.Data)
	if err != nil {
		return false
	}
	return full.State.Running || parseTime(full.State.FinishedAt).After(at)
}

// exitOf returns the container's exit status. When a process is killed by a signal, Docker reports exit code 128 plus
// the signal number, which is indistinguishable from a normal exit with that code. If a container runs out of memory
// during startup, the engine reports only that it was killed.
func exitOf(s *container.State) driver.Exit {
	x := driver.Exit{Code: s.ExitCode, OOM: s.OOMKilled, Message: s.Error, FinishedAt: parseTime(s.FinishedAt)}
	const maxSignal = 64 // SIGRTMAX
	if n := s.ExitCode - 128; n > 0 && n <= maxSignal {
		x.Signal = n
	}
	looksClean := x.Signal == 0 && x.Code == 0
	if x.OOM && looksClean {
		x.Signal = int(syscall.SIGKILL)
	}
	return x
}
