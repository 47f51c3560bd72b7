// Package secrets fetches an instance's secrets, renders its templates, and keeps the files up to date.
package secrets

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sync/semaphore"

	"cube/api"
	"cube/client/core/driverset"
	"cube/client/core/fingerprint"
	"cube/client/core/instance"
	"cube/client/core/launch"
	"cube/client/core/runner"
	"cube/client/core/state"
	"cube/client/security/memfile"
	"cube/internal/protocol/rpc"
)

// Config holds what a Manager needs.
type Config struct {
	Runner  *runner.Handle
	Node    *fingerprint.Node
	Drivers *driverset.Set
	Dir     *state.Dir // nil if the client has no data directory
	Log     hclog.Logger
	Files   *memfile.Store

	// Fetch asks the current server for an allocation's secrets, once.
	Fetch      func(context.Context, api.ID) (*rpc.SecretAnswer, error)
	RetryDelay func(failures int) time.Duration
	Servers    func() []string // the addresses at which this node reaches the servers
	Relay      *Relay          // nil if the node is simulated
}

// Manager keeps the secrets and files of all allocations.
type Manager struct {
	cfg    Config
	states map[api.ID]*inputState // only used by methods that take the runner.Loop
	turn   *semaphore.Weighted    // see source.turn
}

// New returns a Manager.
func New(cfg Config) *Manager {
	return &Manager{cfg: cfg, states: map[api.ID]*inputState{}, turn: semaphore.NewWeighted(1)}
}

// Feature gives instances their inputs, and keeps those up to date.
func (m *Manager) Feature() *runner.Feature {
	return &runner.Feature{Advance: m.advanceInputs, Starting: m.starting, Recovered: m.findFiles}
}

// Redactor returns a function that removes an allocation's secrets from its output. That function is safe
// for concurrent use.
func (m *Manager) Redactor(_ *runner.Loop, id api.ID) func(string) string {
	if s := m.states[id]; s != nil {
		return s.source.redactOutput
	}
	return new(source).redactOutput
}

// SensitiveValues returns the decrypted values of an allocation's main container, or nil until they have been fetched.
// They are the same in all versions that the allocation runs.
func (m *Manager) SensitiveValues(_ *runner.Loop, id api.ID) api.SensitiveValues {
	if s := m.states[id]; s != nil && s.source.secrets.Load() != nil {
		return s.source.secrets.Load().Inputs[""].SensitiveValues
	}
	return nil
}

func (m *Manager) starting(_ *runner.Loop, request *launch.Request) {
	if s := m.states[request.Main.ID]; s != nil {
		s.version = 0 // Recheck the files after the start, in case a concurrent refresh overwrites them.
		request.Inputs = s.source
	}
}

// inputState tracks an allocation's secrets and files. Most allocations have neither and don't need an inputState.
type inputState struct {
	source     *source
	tokenIndex uint64 // the allocation's TokenIndex at the latest check

	version uint64    // job version of the latest refresh; 0 if a refresh is needed
	node    *api.Node // node description used by the latest refresh
	retryAt time.Time
	cancel  context.CancelFunc // set while a refresh is in flight
	waiting bool               // the client has logged that the instance is waiting for a server
}

// refreshRetry is the delay before a failed refresh is retried.
const refreshRetry = 10 * time.Second

// tokenDelay postpones writing a new token. A user who has lost access may still have a shell in the container and
// must not read it. The servers close that shell within a second.
const tokenDelay = 2 * time.Second

// noticeToken asks for a refresh if the allocation's token has been replaced.
func (s *inputState) noticeToken(index uint64, now time.Time) {
	if s.tokenIndex != index {
		s.tokenIndex = index
		s.version = 0
		s.retryAt = now.Add(tokenDelay)
	}
}

// advanceInputs keeps the files of a running allocation up to date and deletes them once it has ended.
func (m *Manager) advanceInputs(r *runner.Loop, a *instance.Allocation, p *instance.Policy, now time.Time) {
	s := m.states[a.ID()]
	needed := p != nil && p.HasInputs
	if s == nil {
		if !needed || a.Ended() {
			return
		}
		s = &inputState{source: &source{cfg: &m.cfg, turn: m.turn}}
		m.states[a.ID()] = s
	}
	s.noticeToken(a.TokenIndex(), now)
	refreshing := s.cancel != nil
	if a.Ended() {
		if refreshing {
			s.cancel()
		} else {
			m.removeFiles(r, a.ID())
		}
		return
	}
	if !needed || refreshing {
		return
	}
	if !r.Registered() {
		if a.Stage() == instance.StagePending && !s.waiting && r.Task(a).Confidential() {
			s.waiting = true
			s.source.logWaitingForSecrets(new(a.State()), errors.New("not connected to a server"))
		}
		return
	}
	if a.Settled() {
		m.refreshIfDue(r, a, s, now)
	}
}

// refreshIfDue refreshes the files if the job version or the node has changed. After a failure, it waits for s.retryAt.
func (m *Manager) refreshIfDue(r *runner.Loop, a *instance.Allocation, s *inputState, now time.Time) {
	upToDate := s.version == a.Version() && s.node == m.cfg.Node.Describe()
	if upToDate {
		return
	}
	if now.Before(s.retryAt) {
		r.WakeAt(a, s.retryAt)
		return
	}
	m.refresh(r, a, s)
}

// CheckTemplates marks all allocations that have secrets or templates as dirty, so that they pick up changes to the
// node's description.
func (m *Manager) CheckTemplates(r *runner.Loop) {
	for id := range m.states {
		if a := r.Allocation(id); a != nil {
			r.MarkDirty(a)
		}
	}
}

// refresh re-renders the files for the allocation's running containers and applies each file's change mode.
func (m *Manager) refresh(r *runner.Loop, a *instance.Allocation, s *inputState) {
	if r.Driver(a) == nil {
		return
	}
	ctx, cancel := context.WithCancel(r.Context())
	s.cancel = cancel
	s.version = a.Version()
	s.node = m.cfg.Node.Describe()
	request := r.Request(a)
	main := request.Main
	containers := append([]instance.State{*main}, main.Hooks...)
	r.Go(func(r *runner.Handle) {
		defer cancel()
		restart, err := s.source.refreshFiles(ctx, *request, containers)
		if err != nil && ctx.Err() == nil {
			m.cfg.Log.Warn("failed to update secrets and templates, retrying", "instance",
				api.InstanceName(main.Job, main.Task, main.Slot), "error", err)
		}
		r.Post(func(r *runner.Loop) {
			s.cancel = nil
			if err != nil {
				s.version = 0
				s.retryAt = time.Now().Add(refreshRetry)
			}
			a := r.Allocation(main.ID)
			if a == nil {
				m.removeFiles(r, main.ID)
				return
			}
			if restart != "" && a.Key() == main.Key() {
				r.Step(a, instance.FileChanged{File: restart})
			}
			wroteNewVersion := err == nil && a.ReloadedVersion() != main.Version
			if wroteNewVersion && request.Job.Task(main.Task).Reloadable() {
				r.StepIfChanged(a, instance.Reloaded{Version: main.Version})
			}
			r.MarkDirty(a)
		})
	})
}

// removeFiles discards an allocation's secrets and deletes its files.
func (m *Manager) removeFiles(r *runner.Loop, id api.ID) {
	delete(m.states, id)
	r.Go(func(r *runner.Handle) {
		if err := m.cfg.Files.Remove(id); err != nil {
			m.cfg.Log.Warn("failed to remove secret files", "error", err)
		}
	})
}

func (m *Manager) findFiles() {
	if ids := m.cfg.Files.Allocations(); len(ids) > 0 {
		m.cfg.Runner.Post(func(r *runner.Loop) { m.adoptFiles(r, ids) })
	}
}

// adoptFiles takes over the files that were written before the agent restarted.
func (m *Manager) adoptFiles(r *runner.Loop, ids []api.ID) {
	for _, id := range ids {
		if a := r.Allocation(id); a == nil {
			m.removeFiles(r, id)
		} else if m.states[id] == nil {
			m.states[id] = &inputState{source: &source{cfg: &m.cfg, turn: m.turn}}
			r.MarkDirty(a)
		}
	}
}
