package docker

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"

	"cube/client/driver"
	"cube/internal/lib/watchdog"
)

// Stop signals the container and kills it after the timeout; see driver.Driver. It does not lock the instance, which
// allows a concurrent Stop with a shorter timeout to take effect.
func (d *Driver) Stop(ctx context.Context, h driver.Handle, signal string, timeout time.Duration) (bool, error) {
	ctx = patiently(ctx)
	if err := d.negotiate(ctx); err != nil {
		return false, err
	}
	if signal == "" {
		var err error
		signal, err = d.stopSignal(ctx, h.Data)
		if err != nil {
			return false, ignoreEnded(err)
		}
	}
	err := d.kill(ctx, h.Data, signal)
	if errdefs.IsInvalidArgument(err) || strings.Contains(strings.ToLower(fmt.Sprint(err)), "invalid signal") {
		// If the image specifies an invalid stop signal, Docker refuses to send any signal except SIGKILL.
		err = d.kill(ctx, h.Data, "SIGKILL")
	}
	if err != nil {
		return false, ignoreEnded(err)
	}
	graceCtx, cancel := watchdog.WithTimeout(ctx, timeout)
	defer cancel()
	err = d.await(graceCtx, h.Data, container.WaitConditionNotRunning)
	if err == nil {
		return false, nil
	}
	graceExpired := ctx.Err() == nil && graceCtx.Err() != nil
	if !graceExpired {
		return false, err
	}
	if err := d.kill(ctx, h.Data, "SIGKILL"); err != nil {
		return false, ignoreEnded(err)
	}
	final, cancel := d.withTimeout(ctx) // Its processes can be stuck in the kernel.
	defer cancel()
	if err := d.await(final, h.Data, container.WaitConditionNotRunning); err != nil {
		return true, fmt.Errorf("container %.12s did not stop after SIGKILL: %w", h.Data, err)
	}
	return true, nil
}

// Signal implements driver.Driver.
func (d *Driver) Signal(ctx context.Context, h driver.Handle, signal string) error {
	if err := d.negotiate(ctx); err != nil {
		return err
	}
	return ignoreEnded(d.kill(patiently(ctx), h.Data, signal))
}

// errEnded means that a signal could not be sent because the container is not running.
var errEnded = errors.New("the container has already exited")

func (d *Driver) kill(ctx context.Context, id, signal string) error {
	ctx, cancel := d.withTimeout(ctx)
	defer cancel()
	err := d.engine().ContainerKill(ctx, id, signal)
	if isNotFound(err) || errdefs.IsConflict(err) {
		return errEnded
	}
	if err != nil {
		return fmt.Errorf("failed to send %s to container %.12s: %w", signal, id, err)
	}
	return nil
}

func ignoreEnded(err error) error {
	if errors.Is(err, errEnded) {
		return nil
	}
	return err
}

// await blocks until the container meets the given condition or no longer exists. It returns nil in either case.
func (d *Driver) await(ctx context.Context, id string, condition container.WaitCondition) error {
	stream, opened, cancel := d.withStartTimeout(ctx)
	defer cancel()
	results, errs := d.engine().ContainerWait(stream, id, condition)
	opened()
	select {
	case r := <-results:
		if r.Error != nil {
			return fmt.Errorf("failed to wait for container %.12s: %s", id, r.Error.Message)
		}
		return nil
	case err := <-errs:
		if isNotFound(err) {
			return nil
		}
		if stream.Err() != nil {
			err = context.Cause(stream)
		}
		return fmt.Errorf("failed to wait for container %.12s: %w", id, err)
	case <-ctx.Done():
		cancel()
		select { // Receive the pending result to avoid leaking the SDK's goroutine.
		case <-results:
		case <-errs:
		}
		return fmt.Errorf("failed to wait for container %.12s: %w", id, context.Cause(ctx))
	}
}

// Remove saves the tail of the container's output, then removes the container; see driver.Driver.
func (d *Driver) Remove(ctx context.Context, h driver.Handle) error {
	unlock, err := d.locks.Lock(ctx, h.Key)
	if err != nil {
		return err
	}
	defer unlock()
	if err := d.negotiate(ctx); err != nil {
		return err
	}
	err = d.keepOutput(patiently(ctx), h)
	// The engine reports "not implemented" for a console, which has no log.
	hasNoLog := isNotFound(err) || errdefs.IsNotImplemented(err)
	if err != nil && !hasNoLog {
		// Remove the container even if its output is unreadable.
		d.log.Warn("failed to save container logs", "container", h.Data, "error", err)
	}
	d.procs.Remove(h.Data)
	return d.removeContainer(ctx, h.Data, false)
}
