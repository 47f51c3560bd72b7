// Package notify tells webhooks of problems and events, and sends the heartbeat.
//
// The state machine queues the messages and stores a cursor for each receiver. The leader runs one goroutine per
// receiver, which sends the next message and then commits the cursor. Delivery is therefore at least once.
package notify

import (
	"context"

	"cube/agent/server/core/audit"
	"cube/agent/server/core/keyring"
	"cube/agent/server/core/loop"
	"cube/agent/server/core/replica"
	"cube/api"
	"cube/fsm"
)

// Service implements api.Notifier, and runs a Notifier while this server leads. It is safe for concurrent use.
type Service struct {
	replica *replica.Replica
	keyring *keyring.Service
	audit   *audit.Service
	dial    DialFunc

	notifier replica.LeaderLocal[*loop.Follower[*Notifier]]
}

// NewService returns the service.
func NewService(r *replica.Replica, keyring *keyring.Service, audit *audit.Service, dial DialFunc) *Service {
	return &Service{replica: r, keyring: keyring, audit: audit, dial: dial}
}

// Lead delivers the events.
func (s *Service) Lead(l *replica.Leadership) {
	leader := Leader{State: s.replica.LoopState("notify"), Name: s.replica.Name(), Dial: s.dial,
		Term: s.replica.Raft().CurrentTerm()}
	follower := &loop.Follower[*Notifier]{Leadership: l.Context(), Machine: s.replica.Machine(),
		Part: func(settings *api.Settings) any { return []any{settings.Webhooks, settings.Heartbeat} },
		Build: func(_ context.Context, snapshot *fsm.Snapshot) *Notifier {
			return New(leader, s.keyring.Settings(snapshot))
		},
		Work: func(ctx context.Context, n *Notifier) error { return n.Run(ctx) }}
	s.notifier.Set(l, follower)
	l.Go(follower.Run)
}

// Announce calls Notifier.Announce, unless the cluster is on hold.
func (s *Service) Announce(l *replica.Leadership, p Problems) error {
	if s.replica.Snapshot().Held() {
		return nil
	}
	return s.notifier.Get(l).Current().Announce(p)
}

// SendTestNotification implements api.Notifier.
func (s *Service) SendTestNotification(ctx context.Context, r api.NotifyTestRequest,
	w api.WriteMeta) ([]api.NotifyTestResult, error) {
	l, err := s.replica.CurrentLeadership()
	if err != nil {
		return nil, err
	}
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	if err := s.replica.Snapshot().CheckNotHeld(); err != nil {
		return nil, err
	}
	if err := s.audit.RecordChange(ctx, w.Audit); err != nil {
		return nil, err
	}
	results, err := s.notifier.Get(l).Current().SendTest(ctx, r.Name)
	s.audit.RecordFailure(ctx, w.Audit, err)
	return results, err
}

// AddProblems implements status.Reporter. Failing webhooks belong to the operator's infrastructure, so they are
// hidden unless the caller can read all namespaces.
func (s *Service) AddProblems(ctx context.Context, list []api.Problem) []api.Problem {
	if l := s.replica.Leadership(); l != nil && api.PermissionsFrom(ctx).SeesAll() {
		list = append(list, s.notifier.Get(l).Current().Problems()...)
	}
	return list
}
