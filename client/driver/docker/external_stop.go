package docker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/events"
	"github.com/docker/docker/api/types/filters"
	"golang.org/x/sys/unix"

	"cube/api/reason"
	"cube/client/driver"
	"cube/client/driver/cgroup"
)

// eventHistorySize is the number of past events that Docker retains. The history is lost when the daemon restarts.
const eventHistorySize = 256

// exitUnknown is the exit code that a starting engine gives to the containers that went down with its predecessor.
const exitUnknown = 255

// explainExit returns the exit status of a container that has ended, with the causes that only Docker's event history
// shows. On error, the status is valid but may lack its cause.
//
// Exit code 0 may follow "docker stop" or an engine shutdown, because many programs exit cleanly when asked to stop
// even if their work is incomplete. The history shows whether the container was signaled. It is cleared when the daemon
// restarts, so if it has no events for the container, a daemon restart most likely caused the exit.
func (d *Driver) explainExit(ctx context.Context, c container.InspectResponse) (driver.Exit, error) {
	s := c.State
	d.checkOOM(ctx, c.ID, s)
	x := exitOf(s)
	if x.Code != exitUnknown && x.OOM {
		x.NodeRanOut = cgroup.NodeRanOut(c.ID)
		return x, nil
	}
	known, stopped := false, false
	since := parseTime(s.StartedAt)
	ofContainer := filters.NewArgs(filters.Arg("container", c.ID))
	err := d.eventsBetween(ctx, since, time.Now(), ofContainer, func(m events.Message) {
		known = true
		if m.Action == events.ActionKill && isStopSignal(m.Actor.Attributes["signal"], c.Config.StopSignal) {
			stopped = true
		}
	})
	if err != nil || known {
		x.Interrupted = stopped && x.Code == 0
		maybeStopped := stopped || err != nil
		if maybeStopped && d.isShuttingDown(ctx) {
			x.Interrupted = x.Code == 0
			x.KilledBy = reason.EngineStopped
		}
		failedByItself := !maybeStopped && x.Code != 0 && x.Signal == 0
		if failedByItself && x.Message == "" {
			x.Message = d.architectureMismatch(ctx, c.Image)
		}
		return x, err
	}
	all := 0
	err = d.eventsBetween(ctx, since, time.Now(), filters.NewArgs(), func(events.Message) { all++ })
	rebooted := cmp.Or(c.Config.Labels[labelBoot], d.boot) != d.boot
	switch {
	case rebooted && x.Code == exitUnknown:
		x.OOM = false
		x.KilledBy = reason.Rebooted
	case err != nil || all >= eventHistorySize:
		return x, err // The container's events may simply have been evicted.
	case rebooted:
		x.Interrupted = x.Code == 0
		x.KilledBy = reason.NodeShutdown
	case x.Code != exitUnknown:
		x.Interrupted = x.Code == 0
		x.KilledBy = reason.EngineStopped
	default:
		x.OOM = false
		x.KilledBy = reason.EngineDied
	}
	return x, err
}

// architectureMismatch returns a note if the image is for another architecture, or else "". Such an image isn't
// refused, because the node may have an emulator. Without one, the program's exit code and output are misleading.
func (d *Driver) architectureMismatch(ctx context.Context, imageID string) string {
	i, err := d.inspectImage(ctx, imageID)
	if err != nil || i.Architecture == "" || i.Architecture == runtime.GOARCH {
		return ""
	}
	return fmt.Sprintf("the image is for %.20s, but the node is %s", i.Architecture, runtime.GOARCH)
}

// isShuttingDown reports whether the engine, which has just reported an exit, no longer takes requests.
func (d *Driver) isShuttingDown(ctx context.Context) bool {
	call, cancel := context.WithTimeout(ctx, fingerprintTimeout)
	defer cancel()
	return d.Ping(call) != nil && ctx.Err() == nil
}

// eventsBetween calls visit for each matching event in Docker's event history. It waits if until is in the future.
func (d *Driver) eventsBetween(
	ctx context.Context, since, until time.Time, f filters.Args, visit func(events.Message),
) error {
	ctx, cancel := d.withTimeout(ctx)
	defer cancel()
	messages, errs := d.engine().Events(ctx, events.ListOptions{Since: since.Format(time.RFC3339Nano),
		Until: until.Format(time.RFC3339Nano), Filters: f})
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
