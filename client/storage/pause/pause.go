// Package pause pauses the instances that write to a volume while it is backed up.
package pause

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/client/core/driverset"
	"cube/client/core/instance"
	"cube/client/core/runner"
	"cube/client/driver"
	"cube/internal/lib/signal"
)

// Config holds what a Manager needs.
type Config struct {
	Runner  *runner.Handle
	Drivers *driverset.Set
	Log     hclog.Logger
	// Guard, if set, starts something that resumes the instances if the agent dies or hangs before dismiss is called.
	Guard func(Writers) (dismiss func(), err error)
}

// Manager keeps track of the pauses.
type Manager struct {
	cfg Config

	// Only methods that take the runner.Loop use the fields below.
	pauses    []*volumePause
	resumedAt map[api.ID]time.Time // when each allocation's latest pause ended
}

// New returns a Manager.
func New(cfg Config) *Manager {
	return &Manager{cfg: cfg, resumedAt: map[api.ID]time.Time{}}
}

// Feature makes the runner leave paused allocations alone.
func (m *Manager) Feature() *runner.Feature {
	return &runner.Feature{
		Pause:   m.pauseOf,
		Resumed: func(_ *runner.Loop, id api.ID) time.Time { return m.resumedAt[id] },
		Listed:  m.resumeListed,
	}
}

const (
	// settleTimeout is how long a pause waits for writers that are starting or stopping, or paused for another volume.
	settleTimeout = 10 * time.Minute
	settlePoll    = 50 * time.Millisecond
	// resumeRetry is the delay after a failed attempt to resume. The engine may be restarting.
	resumeRetry = time.Second
)

// Writers describes the instances that a backup pauses.
type Writers struct {
	Owner     driver.Owner
	Instances map[string][]driver.Handle // by driver
	Limit     time.Duration
}

// volumePause keeps the writers of some volumes still. While it lasts, the runner starts none of them and probes none.
type volumePause struct {
	Writers
	volumes  []string
	drivers  map[string]driver.Pauser
	abort    context.CancelCauseFunc
	resumed  chan struct{}
	deferred []func(*runner.Loop) // put off until the end
}

// Interrupt implements runner.Pause.
func (p *volumePause) Interrupt() {
	p.abort(errors.New("an instance that writes to the volume was stopped during the backup"))
}

// Defer implements runner.Pause.
func (p *volumePause) Defer(_ *runner.Loop, f func(*runner.Loop)) { p.deferred = append(p.deferred, f) }

// Wait implements runner.Pause.
func (p *volumePause) Wait(ctx context.Context) {
	signal.Wait(ctx, p.resumed, time.Now().Add(p.Limit+resumeRetry))
}

// PauseWriters pauses everything on the node that can write to the volumes, until resume is called or ctx is done. If
// the limit passes or a writer has to stop, it calls abort, which must cancel ctx. resume waits for the writers, and
// returns an error unless they were paused all the time.
func (m *Manager) PauseWriters(ctx context.Context, abort context.CancelCauseFunc, volumes []string,
	limit time.Duration) (resume func() error, err error) {
	p := &volumePause{Writers: Writers{Owner: m.cfg.Drivers.Owner(), Limit: limit}, volumes: volumes, abort: abort,
		resumed: make(chan struct{})}
	paused, release := make(chan struct{}), make(chan struct{})
	deadline := time.Now().Add(settleTimeout)
	for {
		var unsettled error
		err := m.cfg.Runner.PostAndWait(ctx, func(r *runner.Loop) {
			unsettled = m.findWriters(r, p)
			if unsettled == nil {
				m.pauses = append(m.pauses, p)
				running := r.Context()
				r.Go(func(r *runner.Handle) { m.runPause(ctx, running, p, paused, release) })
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
func (m *Manager) findWriters(r *runner.Loop, p *volumePause) error {
	p.Instances = map[string][]driver.Handle{}
	p.drivers = map[string]driver.Pauser{}
	unsettled := errors.New("failed to pause the volume's writers: one of them is still starting or stopping")
	for a := range r.Allocations() {
		if !p.concerns(r, a) {
			continue
		}
		var handles []driver.Handle
		for _, c := range a.Containers() {
			settled := c.Busy() == instance.OpNone && c.Stage() != instance.StageUnknown
			if !settled || m.pauseOf(r, a) != nil {
				return unsettled
			}
			handles = append(handles, c.Old()...)
			if c.Instance() != (driver.Handle{}) {
				handles = append(handles, c.Instance())
			}
		}
		if d := r.Driver(a); d != nil {
			// If a driver can't pause, the backup still notices when files change.
			if pauser, ok := d.(driver.Pauser); ok {
				p.drivers[a.Driver()] = pauser
				p.Instances[a.Driver()] = append(p.Instances[a.Driver()], handles...)
			}
		}
	}
	return nil
}

// runPause runs on its own goroutine. The runner waits for it, so the agent never exits with paused instances.
// running is done when the runner stops.
func (m *Manager) runPause(ctx, running context.Context, p *volumePause,
	paused chan<- struct{}, release <-chan struct{}) {
	defer close(p.resumed)
	defer m.cfg.Runner.Post(func(r *runner.Loop) { m.endPause(r, p) })
	defer context.AfterFunc(running, func() { p.abort(errors.New("the agent is stopping")) })()
	if guard := m.cfg.Guard; guard != nil && len(p.Instances) > 0 {
		dismiss, err := guard(p.Writers)
		if err != nil {
			p.abort(fmt.Errorf("failed to start the process that guards the pause: %w", err))
			return
		}
		defer dismiss()
	}
	limit := time.AfterFunc(p.Limit, func() {
		p.abort(fmt.Errorf("the pause exceeded max_pause (%s), so the task was resumed: raise max_pause, or back up a dump with command", p.Limit))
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
	for {
		err := p.each(context.WithoutCancel(ctx), driver.Pauser.Resume)
		if err == nil {
			return
		}
		m.cfg.Log.Error("failed to resume instances after a backup, retrying", "volumes", p.volumes, "error", err)
		if !signal.Pause(running, resumeRetry) {
			return
		}
	}
}

// each calls f for all instances, and returns the first error.
func (p *volumePause) each(ctx context.Context, f func(driver.Pauser, context.Context, driver.Handle) error) error {
	var err error
	for name, handles := range p.Instances {
		for _, h := range handles {
			failure := f(p.drivers[name], ctx, h)
			err = cmp.Or(err, failure)
		}
	}
	return err
}

// endPause catches up on what the pause has delayed.
func (m *Manager) endPause(r *runner.Loop, p *volumePause) {
	m.pauses = slices.DeleteFunc(m.pauses, func(other *volumePause) bool { return other == p })
	maps.DeleteFunc(m.resumedAt, func(id api.ID, _ time.Time) bool { return r.Allocation(id) == nil })
	for a := range r.Allocations() {
		if p.covers(r, a) {
			m.resumedAt[a.ID()] = time.Now()
			r.MarkDirty(a)
		}
	}
	for _, f := range p.deferred {
		f(r)
	}
}

// pauseOf returns the pause that covers the allocation, or nil.
func (m *Manager) pauseOf(r *runner.Loop, a *instance.Allocation) runner.Pause {
	for _, p := range m.pauses {
		if p.covers(r, a) {
			return p
		}
	}
	return nil
}

func (p *volumePause) concerns(r *runner.Loop, a *instance.Allocation) bool {
	return slices.ContainsFunc(p.volumes, func(volume string) bool { return r.WritesTo(a, volume) })
}

func (p *volumePause) covers(r *runner.Loop, a *instance.Allocation) bool {
	return p.concerns(r, a) ||
		slices.ContainsFunc(p.Instances[a.Driver()], func(h driver.Handle) bool { return h.Key.Allocation == a.ID() })
}

// resumeListed resumes the instances that an earlier agent has left paused.
func (m *Manager) resumeListed(ctx context.Context, d driver.Driver, found []driver.Instance) {
	for _, i := range found {
		if pauser, ok := d.(driver.Pauser); ok && i.Paused {
			if err := pauser.Resume(ctx, i.Handle); err != nil {
				m.cfg.Log.Error("failed to resume a paused instance", "job", i.Job, "task", i.Task, "error", err)
			}
		}
	}
}
