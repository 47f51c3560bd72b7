package notify

import (
	"context"
	"fmt"
	"maps"

	"cube/agent/server/audit"
	"cube/agent/server/replica"
	"cube/api"
)

// Service implements api.Notifier, and runs a Notifier while this server leads. It is safe for concurrent use.
type Service struct {
	replica *replica.Replica
	audit   *audit.Service
	dial    DialFunc

	settings Settings
	notifier replica.LeaderLocal[*Notifier]
}

// NewService returns a service without receivers; see SetNotify.
func NewService(r *replica.Replica, audit *audit.Service, dial DialFunc) *Service {
	return &Service{replica: r, audit: audit, dial: dial}
}

// Lead registers the receivers in the state, so that events are queued for them from now on, and delivers the events.
func (s *Service) Lead(l *replica.Leadership) error {
	n, err := New(Leader{State: s.replica.LoopState("notify"), Name: s.replica.Name(),
		Settings: &s.settings, Dial: s.dial})
	if err != nil {
		return fmt.Errorf("failed to register the webhooks: %w", err)
	}
	s.notifier.Set(l, n)
	l.Go(n.Run)
	return nil
}

// AddSettings implements status.Configured.
func (s *Service) AddSettings(settings map[string]string, fingerprint func(string) string) {
	maps.Copy(settings, s.settings.Describe(fingerprint))
}

// SetNotify replaces the webhooks of a running server. A webhook that keeps its name also keeps its undelivered
// messages and its rate limit. SetNotify doesn't block and is safe for concurrent use.
func (s *Service) SetNotify(c Config) { s.settings.Set(c) }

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
	if err := s.audit.RecordChange(ctx, w.Audit); err != nil {
		return nil, err
	}
	results, err := s.notifier.Get(l).SendTest(ctx, r.Name)
	s.audit.RecordFailure(ctx, w.Audit, err)
	return results, err
}

// AddStatus adds failing webhooks to the cluster status. They belong to the operator's infrastructure, so they are
// hidden unless the caller can read all namespaces.
func (s *Service) AddStatus(ctx context.Context, out *api.ClusterStatus) {
	if l := s.replica.Leadership(); l != nil && api.PermissionsFrom(ctx).SeesAll() {
		out.Problems = append(out.Problems, s.notifier.Get(l).Problems()...)
	}
}
