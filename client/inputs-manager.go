package client

import (
	"context"
	"os"
	"sync/atomic"
	"time"

	"cube/api"
	"cube/client/instance"
)

// inputState tracks an allocation's secrets and files. Most allocations have neither and don't need an inputState.
type inputState struct {
	// Secrets are cached so that the instance can restart while the servers are unreachable. They are only kept in
	// memory.
	secrets atomic.Pointer[cachedSecrets]

	// The fields below are only accessed from the runner goroutine.

	version uint64    // job version of the latest refresh; 0 if a refresh is needed
	node    *api.Node // node description used by the latest refresh
	retryAt time.Time
	cancel  context.CancelFunc // set while a refresh is in flight
	waiting bool               // the client has logged that the instance is waiting for a server
}

// refreshRetry is the delay before a failed refresh is retried.
const refreshRetry = 10 * time.Second

// advanceInputs keeps the files of a running allocation up to date and deletes them once it has ended.
func (r *runner) advanceInputs(a *instance.Allocation, p *instance.Policy, now time.Time) {
	s, needed := r.inputs[a.ID()], p != nil && p.HasInputs
	if s == nil {
		if !needed || a.Ended() {
			return
		}
		s = &inputState{}
		r.inputs[a.ID()] = s
	}
	switch {
	case a.Ended() && s.cancel != nil:
		s.cancel()
	case a.Ended():
		r.removeFiles(a.ID())
	case !needed || s.cancel != nil:
	case !r.registered:
		if a.Stage() == instance.StagePending && !s.waiting && r.spec(a).task(a.Task()).Confidential() {
			s.waiting = true
			r.c.logWaitingForSecrets(new(a.State()), errNotConnected)
		}
	case !a.Settled() || s.version == a.Version() && s.node == r.c.describe():
	case now.Before(s.retryAt):
		r.wakeAt(a, s.retryAt)
	default:
		r.refresh(a, s)
	}
}

// checkTemplates marks all allocations that have secrets or templates as dirty, so that they pick up changes to the
// node's description.
func (r *runner) checkTemplates() {
	for id := range r.inputs {
		r.dirty = append(r.dirty, id)
	}
}

// refresh re-renders the files for the allocation's running containers and applies each file's change mode.
func (r *runner) refresh(a *instance.Allocation, s *inputState) {
	d := r.drivers[a.Driver()]
	if d == nil {
		return
	}
	ctx, cancel := context.WithCancel(r.calls)
	s.cancel = cancel
	s.version = a.Version()
	s.node = r.c.describe()
	main := a.State()
	containers := append([]instance.State{main}, main.Hooks...)
	request := startRequest{main: &main, spec: r.spec(a), driver: d.Driver, id: r.text.Format(a.ID()), inputs: s,
		progress: func(string) {}}
	r.ops.Go(func() {
		defer cancel()
		restart, err := r.c.refreshFiles(ctx, request, containers)
		if err != nil && ctx.Err() == nil {
			r.log.Warn("failed to update secrets and templates, retrying", "instance",
				api.InstanceName(main.Job, main.Task, main.Slot), "error", err)
		}
		r.post(func() {
			s.cancel = nil
			if err != nil {
				s.version = 0
				s.retryAt = time.Now().Add(refreshRetry)
			}
			a := r.allocs[main.ID]
			if a == nil {
				r.removeFiles(main.ID)
				return
			}
			if restart != "" && a.Key() == main.Key() {
				r.handle(a, instance.FileChanged{File: restart})
			}
			if err == nil && a.ReloadedVersion() != main.Version && request.spec.task(main.Task).Reloadable() {
				r.handleIfChanged(a, instance.Reloaded{Version: main.Version})
			}
			r.markDirty(a)
		})
	})
}

// refreshFiles updates the files of the running containers. If a file can only be changed by restarting the instance,
// refreshFiles returns its path.
func (c *Client) refreshFiles(ctx context.Context, r startRequest, containers []instance.State) (string, error) {
	t, dir := r.spec.task(r.main.Task), ""
	if c.dir != nil {
		dir = c.dir.allocation(r.id)
	}
	if t.Confidential() { // Prefetch the values for hooks too, in case the servers go down before a hook runs.
		if _, err := c.awaitSecrets(ctx, &r); err != nil {
			return "", err
		}
	}
	for i := range containers {
		if r.instance = &containers[i]; r.instance.Stage != instance.StageRunning {
			continue
		}
		out, err := c.renderFiles(ctx, &r, t, dir)
		if err != nil {
			return "", err
		}
		restart, err := out.update(func(signal string) error {
			c.log.Info("signaling instance because a file has changed", "signal", signal, "instance",
				api.InstanceName(r.main.Job, r.main.Task, r.main.Slot))
			return r.driver.Signal(ctx, r.instance.Instance, signal)
		})
		if restart != "" || err != nil {
			return restart, err
		}
	}
	return "", nil
}

// update applies the change modes to the files of a running container. Each signal is sent once, after all files have
// been written, so that a program sees a new certificate together with its key.
func (out *rendered) update(signal func(string) error) (restart string, err error) {
	if out.dir == nil {
		return "", nil
	}
	for _, f := range out.files {
		switch changed := out.dir.Differs(f.Destination, []byte(f.Data)); {
		case changed && f.ChangeMode == api.ChangeRestart && out.substituted:
			continue // A rolling update delivers the new value. Don't restart all instances at once.
		case changed && f.ChangeMode == api.ChangeRestart:
			// This must be due to a change to the node; after a job change, the scheduler replaces the instance.
			return f.Destination, nil
		case changed && f.ChangeMode == api.ChangeSignal:
			if err := out.dir.QueueSignal(f.ChangeSignal); err != nil {
				return "", err
			}
		}
		if err := out.dir.Write(f.Destination, []byte(f.Data), os.FileMode(f.FileMode())); err != nil {
			return "", err
		}
	}
	return "", out.dir.FlushSignals(signal)
}

// removeFiles discards an allocation's secrets and deletes its files.
func (r *runner) removeFiles(id api.ID) {
	delete(r.inputs, id)
	r.ops.Go(func() {
		if err := r.c.files.Remove(id); err != nil {
			r.log.Warn("failed to remove secret files", "error", err)
		}
	})
}

// adoptFiles takes over the files that were written before the agent restarted.
func (r *runner) adoptFiles(ids []api.ID) {
	for _, id := range ids {
		if a := r.allocs[id]; a == nil {
			r.removeFiles(id)
		} else if r.inputs[id] == nil {
			r.inputs[id] = &inputState{}
			r.markDirty(a)
		}
	}
}
