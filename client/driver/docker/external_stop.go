package docker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/events"
	"github.com/docker/docker/api/types/filters"
	"golang.org/x/sys/unix"
)

// eventHistorySize is the number of past events that Docker retains. The history is lost when the daemon restarts.
const eventHistorySize = 256

// wasInterrupted reports whether a container that exited with code 0 was stopped by "docker stop" or an engine
// shutdown. The exit code alone is not enough, because many programs exit cleanly when asked to stop even if their work
// is incomplete.
//
// Docker's event history shows whether the container was signaled. The history is cleared when the daemon restarts, so
// if it has no events for the container, a daemon restart most likely caused the exit.
func (d *Driver) wasInterrupted(ctx context.Context, c container.InspectResponse) (bool, error) {
	s := c.State
	if !hasEnded(s) || s.ExitCode != 0 || s.OOMKilled {
		return false, nil
	}
	known, stopped := 0, false
	err := d.pastEvents(ctx, s.StartedAt, filters.NewArgs(filters.Arg("container", c.ID)), func(m events.Message) {
		known++
		stopped = stopped || m.Action == events.ActionKill &&
			isStopSignal(m.Actor.Attributes["signal"], c.Config.StopSignal)
	})
	if err != nil || known > 0 {
		return stopped, err
	}
	all := 0
	err = d.pastEvents(ctx, s.StartedAt, filters.NewArgs(), func(events.Message) { all++ })
	// Assume that the daemon restarted unless the history is full, in which case the container's events may simply have
	// been evicted.
	return all < eventHistorySize, err
}

// pastEvents calls visit for each matching event in Docker's event history.
func (d *Driver) pastEvents(ctx context.Context, since string, f filters.Args, visit func(events.Message)) error {
	ctx, cancel := d.withTimeout(ctx)
	defer cancel()
	messages, errs := d.engine.Events(ctx, events.ListOptions{Since: since, Until: time.Now().Format(time.RFC3339Nano),
		Filters: f})
	for {
		select {
		case m := <-messages:
			visit(m)
		case err := <-errs:
			if errors.Is(err, io.EOF) {
				return nil
			}
			return fmt.Errorf("failed to read past events: %w", err)
		case <-ctx.Done():
			return fmt.Errorf("failed to read past events: %w", context.Cause(ctx))
		}
	}
}

// isStopSignal reports whether the signal number from a kill event is a request to terminate, as opposed to something
// like SIGHUP. stopSignal is the signal that "docker stop" sends to this container.
func isStopSignal(number, stopSignal string) bool {
	n, err := strconv.Atoi(number)
	if err != nil {
		return false
	}
	switch syscall.Signal(n) {
	case syscall.SIGTERM, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGKILL:
		return true
	}
	name := "SIG" + strings.TrimPrefix(strings.ToUpper(cmp.Or(stopSignal, defaultStopSignal)), "SIG")
	return number == stopSignal || syscall.Signal(n) == unix.SignalNum(name)
}
