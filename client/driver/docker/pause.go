package docker

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"cube/client/driver"
)

var _ driver.Pauser = (*Driver)(nil)

// Pause implements driver.Pauser.
func (d *Driver) Pause(ctx context.Context, h driver.Handle) error {
	release, err := d.execs.exclude(ctx, h.Data)
	if err != nil {
		return err
	}
	defer release()
	return d.setPaused(ctx, h, true)
}

// resumePatience is how long the engine may take to resume a container before Resume looks for what holds it up.
const resumePatience = 2 * time.Second

// Resume implements driver.Pauser.
func (d *Driver) Resume(ctx context.Context, h driver.Handle) error {
	resumed := make(chan error)
	go func() { resumed <- d.setPaused(ctx, h, false) }()
	for {
		select {
		case err := <-resumed:
			return err
		case <-time.After(resumePatience):
			d.endLaunches(h.Data)
		}
	}
}

// endLaunches kills each 'runc exec' for a paused container. Pause waits for Cube's own launches, but it can't hold
// back somebody's 'docker exec'. That command then fails before it has started, which is better than a frozen database.
func (d *Driver) endLaunches(container string) {
	entries, _ := os.ReadDir("/proc") // Without it, there is nothing to do but wait.
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil {
			continue
		}
		p, _ := os.FindProcess(pid) // It can't fail, and its pidfd protects a later process with the same ID.
		if launchesIn(pid, container) {
			err := p.Kill()
			d.log.Warn("ending a 'docker exec' that keeps a container paused", "container", container, "error", err)
		}
		_ = p.Release()
	}
}

func launchesIn(pid int, container string) bool {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)) // The process may have exited.
	args := strings.Split(strings.TrimSuffix(string(text), "\x00"), "\x00")
	if filepath.Base(args[0]) != "runc" {
		return false
	}
	return slices.Contains(args, "exec") && args[len(args)-1] == container
}

func (d *Driver) setPaused(ctx context.Context, h driver.Handle, paused bool) error {
	if err := d.negotiate(ctx); err != nil {
		return err
	}
	// The engine would complete a canceled request, possibly after the one that is meant to undo it.
	ctx, cancel := d.withTimeout(patiently(context.WithoutCancel(ctx)))
	defer cancel()
	change := d.engine().ContainerUnpause
	if paused {
		change = d.engine().ContainerPause
	}
	refused := change(ctx, h.Data)
	if refused == nil {
		return nil
	}
	now, err := d.inspect(ctx, h.Data)
	if isNotFound(err) {
		return nil
	}
	if err == nil {
		nothingToChange := !now.State.Running || now.State.Paused == paused
		if nothingToChange {
			return nil
		}
	}
	return errors.New(d.errorText(refused))
}
