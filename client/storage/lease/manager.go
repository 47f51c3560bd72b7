package lease

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/api/reason"
	"cube/client/core/instance"
	"cube/client/core/runner"
	"cube/internal/lib/signal"
)

// pollInterval is how soon the agent learns of a freeze. The freeze itself doesn't depend on it.
const pollInterval = 500 * time.Millisecond

// Host runs a Keeper that outlives the agent.
type Host interface {
	// Start replaces the Keeper, if there is one. See NewKeeper.
	Start(before Status) error
	// Exchange calls Keeper.Exchange. It fails if none runs.
	Exchange(News) (Status, error)
	// IsCurrent reports whether a status is from a Keeper that Start would not improve on.
	IsCurrent(Status) bool
	Stop()
}

// Config holds what a Manager needs.
type Config struct {
	Host    Host   // nil if the node can't freeze containers
	Dir     string // the Keeper's
	Runner  *runner.Handle
	Servers func() []string // their addresses
	// Connected reports whether the node has a server with a leader.
	Connected func() bool
	Changed   func() // called when Fingerprint has a new result
	Log       hclog.Logger
}

// Manager is the agent's side of the leases.
type Manager struct {
	cfg     Config
	status  Status // only for Open and Run
	trouble atomic.Value
	needed  signal.Broadcast

	// Only methods that take the runner.Loop use the fields below, and Open, which precedes them.
	wanted  map[api.ID]bool // the allocations with failover or stop_on_client_after
	freezes map[string]*freeze
	thawed  time.Time // when the latest freeze has ended
}

// New returns a Manager.
func New(cfg Config) *Manager {
	return &Manager{cfg: cfg, wanted: map[api.ID]bool{}, freezes: map[string]*freeze{}}
}

// freeze keeps the writers of one volume still.
type freeze struct {
	ended    chan struct{}
	deferred []func(*runner.Loop)
}

// Interrupt implements runner.Pause. Only the lease ends a freeze.
func (f *freeze) Interrupt() {}

// Defer implements runner.Pause.
func (f *freeze) Defer(_ *runner.Loop, do func(*runner.Loop)) { f.deferred = append(f.deferred, do) }

// Wait implements runner.Pause.
func (f *freeze) Wait(ctx context.Context) { signal.Wait(ctx, f.ended, time.Time{}) }

// Feature keeps the runner from starting, probing or waking the writers of a volume without a lease.
func (m *Manager) Feature() *runner.Feature {
	return &runner.Feature{
		Pause: func(r *runner.Loop, a *instance.Allocation) runner.Pause {
			if f := m.freezeOf(r, a); f != nil {
				return f
			}
			return nil
		},
		MustKill:  func(r *runner.Loop, a *instance.Allocation) bool { return m.freezeOf(r, a) != nil },
		Resumed:   func(*runner.Loop, api.ID) time.Time { return m.thawed },
		Advance:   m.advance,
		Forgotten: func(_ *runner.Loop, id api.ID) { delete(m.wanted, id) },
	}
}

func (m *Manager) freezeOf(r *runner.Loop, a *instance.Allocation) *freeze {
	for volume, f := range m.freezes {
		if r.WritesTo(a, volume) {
			return f
		}
	}
	return nil
}

func (m *Manager) advance(r *runner.Loop, a *instance.Allocation, p *instance.Policy, _ time.Time) {
	if a.Ended() || (!r.Job(a).FailsOver() && !hasLimit(a, p)) {
		delete(m.wanted, a.ID())
	} else if !m.wanted[a.ID()] || hasLimit(a, p) { // The Keeper must hear of a new container at once.
		m.wanted[a.ID()] = true
		m.needed.Notify()
	}
	// A start that waits for its image could otherwise end long after the volume has moved on.
	if a.Stage() == instance.StageStarting && m.freezeOf(r, a) != nil {
		r.Step(a, instance.Stop{Reason: reason.LeaseEnded.New()})
	}
}

func hasLimit(a *instance.Allocation, p *instance.Policy) bool {
	return p != nil && p.StopDisconnected > 0 && a.Driver() == api.DefaultDriver
}

// limits returns News.Limits. They leave the agent the time to stop an instance gently.
func limits(r *runner.Loop) map[string]time.Duration {
	all := map[string]time.Duration{}
	for a := range r.Allocations() {
		p := r.Policy(a)
		if a.Ended() || !hasLimit(a, p) {
			continue
		}
		for _, part := range append(a.Hooks(), a) {
			if id := part.Instance().Data; id != "" {
				all[id] = p.StopDisconnected + r.Task(a).KillTimeout
			}
		}
	}
	return all
}

// Open finds out which volumes are frozen, and returns Status.Silent. It must return before the runner starts.
func (m *Manager) Open() (silent time.Duration) {
	if m.cfg.Host == nil {
		return 0
	}
	m.status.Frozen = load(m.cfg.Dir).Enforced // until a Keeper says otherwise
	if len(m.status.Frozen) > 0 {
		m.poll(News{})
	} else if status, err := m.cfg.Host.Exchange(News{}); err == nil {
		m.status = status
	}
	for _, volume := range m.status.Frozen {
		m.freezes[volume] = &freeze{ended: make(chan struct{})}
	}
	return m.status.Silent
}

// Run keeps a Keeper running while the node has a lease or may get one, until ctx is done.
func (m *Manager) Run(ctx context.Context) {
	for m.cfg.Host != nil && ctx.Err() == nil {
		needed, frozen := m.needed.Wait(), m.status.Frozen
		var wanted bool
		var news News
		err := m.cfg.Runner.PostAndWait(ctx, func(r *runner.Loop) {
			m.setFrozen(r, frozen)
			wanted, news.Limits = len(m.wanted) > 0, limits(r)
		})
		if err != nil {
			return
		}
		if !wanted && len(m.status.Until)+len(frozen) == 0 && len(load(m.cfg.Dir).Enforced) == 0 {
			m.cfg.Host.Stop()
			m.status = Status{}
			signal.Wait(ctx, needed, time.Time{})
			continue
		}
		m.poll(news)
		if slices.Equal(frozen, m.status.Frozen) {
			signal.Wait(ctx, needed, time.Now().Add(pollInterval))
		}
	}
}

// poll gets the Keeper's status. It starts another if none answers, or if the agent has been upgraded.
func (m *Manager) poll(news News) {
	host := m.cfg.Host
	news.Servers, news.Connected = m.cfg.Servers(), m.cfg.Connected()
	status, err := host.Exchange(news)
	if err == nil {
		m.status = status
	}
	if err != nil || !host.IsCurrent(status) {
		err = host.Start(m.status)
		if err == nil {
			status, err = host.Exchange(news)
		}
	}
	var trouble api.Reason
	if err != nil {
		trouble = reason.LeaseProcess.New(err)
	} else {
		m.status = status
		if len(status.Waiting) > 0 {
			trouble = reason.WritersFrozen.New(strings.Join(status.Waiting, ", "))
		}
	}
	if old, _ := m.trouble.Swap(trouble).(api.Reason); old != trouble {
		m.cfg.Log.Warn("the leases have changed", "frozen", m.status.Frozen, "error", err)
		m.cfg.Changed()
	}
}

func (m *Manager) setFrozen(r *runner.Loop, volumes []string) {
	changed := false
	for _, volume := range volumes {
		if m.freezes[volume] == nil {
			m.freezes[volume] = &freeze{ended: make(chan struct{})}
			changed = true
		}
	}
	for volume, f := range m.freezes {
		if slices.Contains(volumes, volume) {
			continue
		}
		delete(m.freezes, volume)
		close(f.ended)
		m.thawed = time.Now()
		changed = true
		for _, do := range f.deferred {
			do(r)
		}
	}
	if changed {
		for a := range r.Allocations() {
			r.MarkDirty(a)
		}
	}
}

// Fingerprint says whether the node can enforce leases, and what is wrong with them.
func (m *Manager) Fingerprint(n *api.Node) {
	if m.cfg.Host != nil {
		n.Attributes[api.AttributeLease] = "true"
	}
	if trouble, _ := m.trouble.Load().(api.Reason); trouble != "" {
		n.Attributes["lease.trouble"] = string(trouble)
	}
}
