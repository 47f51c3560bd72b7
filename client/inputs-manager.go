package client

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/client/instance"
	"cube/client/memfile"
	"cube/internal/lib/rpc"
)

// inputsConfig holds what a Manager needs.
type inputsConfig struct {
	Runner  *runnerHandle
	Node    *fingerprinter
	Drivers *driverSet
	Dir     *dataDir // nil if the client has no data directory
	Log     hclog.Logger
	Files   *memfile.Store

	// Fetch asks the current server for an allocation's secrets, once.
	Fetch      func(context.Context, api.ID) (*rpc.SecretAnswer, error)
	RetryDelay func(failures int) time.Duration
}

// inputManager keeps the secrets and files of all allocations.
type inputManager struct {
	cfg    inputsConfig
	states map[api.ID]*inputState // only used by methods that take the runner.Loop
}

// newInputs returns a Manager.
func newInputs(cfg inputsConfig) *inputManager {
	return &inputManager{cfg: cfg, states: map[api.ID]*inputState{}}
}

// Feature gives instances their inputs, and keeps those up to date.
func (m *inputManager) Feature() *feature {
	return &feature{Advance: m.advanceInputs, Starting: m.starting, Recovered: m.findFiles}
}

// redactor returns a function that removes an allocation's secrets from its output. Any goroutine may call that.
func (m *inputManager) redactor(_ *runner, id api.ID) func(string) string {
	if s := m.states[id]; s != nil {
		return s.source.redactOutput
	}
	return new(source).redactOutput
}

func (m *inputManager) starting(_ *runner, request *startRequest) {
	if s := m.states[request.main.ID]; s != nil {
		s.version = 0 // Recheck the files after the start, in case a concurrent refresh overwrites them.
		request.inputs = s.source
	}
}

// inputState tracks an allocation's secrets and files. Most allocations have neither and don't need an inputState.
type inputState struct {
	source *source

	version uint64    // job version of the latest refresh; 0 if a refresh is needed
	node    *api.Node // node description used by the latest refresh
	retryAt time.Time
	cancel  context.CancelFunc // set while a refresh is in flight
	waiting bool               // the client has logged that the instance is waiting for a server
}

// refreshRetry is the delay before a failed refresh is retried.
const refreshRetry = 10 * time.Second

// advanceInputs keeps the files of a running allocation up to date and deletes them once it has ended.
func (m *inputManager) advanceInputs(r *runner, a *instance.Allocation, p *instance.Policy, now time.Time) {
	s, needed := m.states[a.ID()], p != nil && p.HasInputs
	if s == nil {
		if !needed || a.Ended() {
			return
		}
		s = &inputState{source: &source{cfg: &m.cfg}}
		m.states[a.ID()] = s
	}
	switch {
	case a.Ended() && s.cancel != nil:
		s.cancel()
	case a.Ended():
		m.removeFiles(r, a.ID())
	case !needed || s.cancel != nil:
	case !r.isRegistered():
		if a.Stage() == instance.StagePending && !s.waiting && r.task(a).Confidential() {
			s.waiting = true
			s.source.logWaitingForSecrets(new(a.State()), errors.New("not connected to a server"))
		}
	case !a.Settled() || s.version == a.Version() && s.node == m.cfg.Node.describe():
	case now.Before(s.retryAt):
		r.wakeAt(a, s.retryAt)
	default:
		m.refresh(r, a, s)
	}
}

// checkTemplates marks all allocations that have secrets or templates as dirty, so that they pick up changes to the
// node's description.
func (m *inputManager) checkTemplates(r *runner) {
	for id := range m.states {
		if a := r.allocation(id); a != nil {
			r.markDirty(a)
		}
	}
}

// refresh re-renders the files for the allocation's running containers and applies each file's change mode.
func (m *inputManager) refresh(r *runner, a *instance.Allocation, s *inputState) {
	if r.driverOf(a) == nil {
		return
	}
	ctx, cancel := context.WithCancel(r.context())
	s.cancel = cancel
	s.version = a.Version()
	s.node = m.cfg.Node.describe()
	request := r.request(a)
	main := request.main
	containers := append([]instance.State{*main}, main.Hooks...)
	r.spawn(func(r *runnerHandle) {
		defer cancel()
		restart, err := s.source.refreshFiles(ctx, *request, containers)
		if err != nil && ctx.Err() == nil {
			m.cfg.Log.Warn("failed to update secrets and templates, retrying", "instance",
				api.InstanceName(main.Job, main.Task, main.Slot), "error", err)
		}
		r.post(func(r *runner) {
			s.cancel = nil
			if err != nil {
				s.version = 0
				s.retryAt = time.Now().Add(refreshRetry)
			}
			a := r.allocation(main.ID)
			if a == nil {
				m.removeFiles(r, main.ID)
				return
			}
			if restart != "" && a.Key() == main.Key() {
				r.handle(a, instance.FileChanged{File: restart})
			}
			if err == nil && a.ReloadedVersion() != main.Version && request.job.Task(main.Task).Reloadable() {
				r.handleIfChanged(a, instance.Reloaded{Version: main.Version})
			}
			r.markDirty(a)
		})
	})
}

// removeFiles discards an allocation's secrets and deletes its files.
func (m *inputManager) removeFiles(r *runner, id api.ID) {
	delete(m.states, id)
	r.spawn(func(r *runnerHandle) {
		if err := m.cfg.Files.Remove(id); err != nil {
			m.cfg.Log.Warn("failed to remove secret files", "error", err)
		}
	})
}

func (m *inputManager) findFiles() {
	if ids := m.cfg.Files.Allocations(); len(ids) > 0 {
		m.cfg.Runner.post(func(r *runner) { m.adoptFiles(r, ids) })
	}
}

// adoptFiles takes over the files that were written before the agent restarted.
func (m *inputManager) adoptFiles(r *runner, ids []api.ID) {
	for _, id := range ids {
		if a := r.allocation(id); a == nil {
			m.removeFiles(r, id)
		} else if m.states[id] == nil {
			m.states[id] = &inputState{source: &source{cfg: &m.cfg}}
			r.markDirty(a)
		}
	}
}
