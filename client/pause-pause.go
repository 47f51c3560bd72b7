package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/client/instance"
	"cube/internal/lib/signal"
)

const (
	// settleTimeout is how long a pause waits for writers that are starting or stopping, or paused for another volume.
	settleTimeout = 2 * time.Minute
	settlePoll    = 50 * time.Millisecond
)

// Pause describes the instances that a backup pauses.
type Pause struct {
	Owner     driver.Owner
	Instances map[string][]driver.Handle // by driver
	Limit     time.Duration
}

// volumePause keeps the writers of a volume still. While it lasts, the runner starts none of them and probes none.
type volumePause struct {
	Pause
	volume  string
	drivers map[string]driver.Pauser
	abort   context.CancelCauseFunc
	resumed chan struct{}
	probes  []probeRequest // put off until the end; only the runner goroutine uses it
}

// pauseWriters pauses everything on the node that can write to a volume, until resume is called or ctx is done. If the
// limit passes or a writer has to stop, it calls abort, which must cancel ctx. resume waits for the writers, and
// returns an error unless they were paused all the time.
func (c *Client) pauseWriters(ctx context.Context, abort context.CancelCauseFunc, volume string,
	limit time.Duration) (resume func() error, err error) {
	p := &volumePause{Pause: Pause{Owner: c.owner(), Limit: limit}, volume: volume, abort: abort,
		resumed: make(chan struct{})}
	paused, release := make(chan struct{}), make(chan struct{})
	for deadline := time.Now().Add(settleTimeout); ; {
		var unsettled error
		err := c.runner.postAndWait(ctx, func() {
			if unsettled = c.runner.findWriters(p); unsettled == nil {
				c.runner.pauses = append(c.runner.pauses, p)
				c.runner.ops.Go(func() { c.runner.runPause(ctx, p, paused, release) })
			}
		})
		if err != nil {
			return nil, err
		}
		if unsettled == nil {
			break
		}
		if !signal.Pause(ctx, settlePoll) || time.Now().After(deadline) {
			return nil, unsettled
		}
	}
	select {
	case <-p.resumed:
		return nil, context.Cause(ctx)
	case <-paused:
	}
	return func() error {
		close(release)
		<-p.resumed
		return context.Cause(ctx)
	}, nil
}

// findWriters fills in the instances to pause. It returns an error if they can't be paused now.
func (r *runner) findWriters(p *volumePause) error {
	p.Instances = map[string][]driver.Handle{}
	p.drivers = map[string]driver.Pauser{}
	unsettled := errors.New("failed to pause the volume's writers: one of them is still starting or stopping")
	for _, a := range r.allocs {
		if !r.writesTo(a, p.volume) {
			continue
		}
		var handles []driver.Handle
		for _, m := range a.Containers() {
			if m.Busy() != instance.OpNone || m.Stage() == instance.StageUnknown || r.pauseOf(a) != nil {
				return unsettled
			}
			if handles = append(handles, m.Old()...); m.Instance() != (driver.Handle{}) {
				handles = append(handles, m.Instance())
			}
		}
		if d := r.drivers[a.Driver()]; d != nil {
			// If a driver can't pause, the backup still notices when files change.
			if pauser, ok := d.Driver.(driver.Pauser); ok {
				p.drivers[a.Driver()] = pauser
				p.Instances[a.Driver()] = append(p.Instances[a.Driver()], handles...)
			}
		}
	}
	return nil
}

// runPause runs on its own goroutine. The runner waits for it, so the agent never exits with paused instances.
func (r *runner) runPause(ctx context.Context, p *volumePause, paused chan<- struct{}, release <-chan struct{}) {
	defer close(p.resumed)
	defer r.post(func() { r.endPause(p) })
	defer context.AfterFunc(r.calls, func() { p.abort(errors.New("the agent is stopping")) })()
	if guard := r.c.cfg.GuardPause; guard != nil && len(p.Instances) > 0 {
		dismiss, err := guard(p.Pause)
		if err != nil {
			p.abort(fmt.Errorf("failed to start the process that guards the pause: %w", err))
			return
		}
		defer dismiss()
	}
	limit := time.AfterFunc(p.Limit, func() {
		p.abort(fmt.Errorf("the pause exceeded max_pause (%s), so the task was resumed: "+
			"raise max_pause, or back up a dump with command", p.Limit))
	})
	if len(p.Instances) == 0 {
		limit.Stop()
	}
	if err := p.each(ctx, driver.Pauser.Pause); err != nil {
		p.abort(fmt.Errorf("failed to pause the volume's writers: %w", err))
	} else {
		close(paused)
	}
	select {
	case <-release:
	case <-ctx.Done():
	}
	limit.Stop()
	for again := true; again; again = signal.Pause(r.calls, driverRetryDelay) {
		err := p.each(context.WithoutCancel(ctx), driver.Pauser.Resume)
		if err == nil {
			return
		}
		r.log.Error("failed to resume instances after a backup, retrying", "volume", p.volume, "error", err)
	}
}

// each calls f for all instances, and returns the first error.
func (p *volumePause) each(ctx context.Context, f func(driver.Pauser, context.Context, driver.Handle) error) error {
	var err error
	for name, handles := range p.Instances {
		for _, h := range handles {
			err = cmp.Or(err, f(p.drivers[name], ctx, h))
		}
	}
	return err
}

// endPause catches up on what the pause has held back.
func (r *runner) endPause(p *volumePause) {
	r.pauses = slices.DeleteFunc(r.pauses, func(other *volumePause) bool { return other == p })
	maps.DeleteFunc(r.resumedAt, func(id api.ID, _ time.Time) bool { return r.allocs[id] == nil })
	for _, a := range r.allocs {
		if r.holds(p, a) {
			r.resumedAt[a.ID()] = time.Now()
			r.markDirty(a)
		}
	}
	for _, q := range p.probes {
		r.retryProbe(q)
	}
}

// pauseOf returns the pause that holds the allocation, or nil.
func (r *runner) pauseOf(a *instance.Allocation) *volumePause {
	for _, p := range r.pauses {
		if r.holds(p, a) {
			return p
		}
	}
	return nil
}

func (r *runner) holds(p *volumePause, a *instance.Allocation) bool {
	return r.writesTo(a, p.volume) ||
		slices.ContainsFunc(p.Instances[a.Driver()], func(h driver.Handle) bool { return h.Key.Allocation == a.ID() })
}

// resumeListed resumes the instances that an earlier agent has left paused.
func (r *runner) resumeListed(ctx context.Context, d driver.Driver, found []driver.Instance) {
	for _, i := range found {
		if pauser, ok := d.(driver.Pauser); ok && i.Paused {
			if err := pauser.Resume(ctx, i.Handle); err != nil {
				r.log.Error("failed to resume a paused instance", "job", i.Job, "task", i.Task, "error", err)
			}
		}
	}
}
