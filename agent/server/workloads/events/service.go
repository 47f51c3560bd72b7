// Package events streams recent events from memory, and reads the timelines of jobs from the state.
package events

import (
	"context"

	"cube/agent/server/core/dispatcher"
	"cube/agent/server/core/replica"
	"cube/agent/server/core/view"
	"cube/api"
	"cube/fsm"
)

// Service implements api.Events. It is safe for concurrent use.
type Service struct {
	replica    *replica.Replica
	dispatcher *dispatcher.Service

	journal *journal
}

// New returns the service. It must be called before the replica is opened, so that it sees every entry.
func New(r *replica.Replica, dispatcher *dispatcher.Service) *Service {
	s := &Service{replica: r, dispatcher: dispatcher, journal: newJournal(defaultJournalLimits(), r.Snapshot)}
	s.replica.Machine().Observe(s.journal)
	return s
}

// JobTimeline implements api.Events.
func (s *Service) JobTimeline(ctx context.Context, name string, q api.Query) ([]*api.EventView, api.ReadMeta, error) {
	return replica.Read(ctx, s.replica, q, replica.Lookup[[]*api.EventView]{
		Keys: view.JobStatusKeys(name),
		Get: func(snapshot *fsm.Snapshot) ([]*api.EventView, error) {
			return Timeline(snapshot, name), nil
		},
	})
}

// Events implements api.Events.
func (s *Service) Events(ctx context.Context, r api.EventRequest, send func(api.EventBatch) error) error {
	if r.Job != "" {
		if err := api.PermissionsFrom(ctx).RequireFor(api.CapRead, r.Job); err != nil {
			return err
		}
	}
	if r.Node != "" {
		n, err := s.dispatcher.FindNode(s.replica.Snapshot(), r.Node)
		if err != nil {
			return err
		}
		r.Node = n.ID
	}
	return s.journal.Events(ctx, r, send)
}
