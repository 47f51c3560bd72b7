package server

import (
	"context"

	"cube/agent/server/loops"
	"cube/api"
	"cube/fsm"
)

// JobTimeline implements api.Events.
func (s *Server) JobTimeline(ctx context.Context, name string, q api.Query) ([]*api.EventView, api.ReadMeta, error) {
	return read(ctx, s, q, lookup[[]*api.EventView]{
		keys: jobStatusKeys(name),
		get: func(snapshot *fsm.Snapshot) ([]*api.EventView, error) {
			return loops.Timeline(snapshot, name), nil
		},
	})
}

// Events implements api.Events.
func (s *Server) Events(ctx context.Context, r api.EventRequest, send func(api.EventBatch) error) error {
	if r.Job != "" {
		if err := api.PermissionsFrom(ctx).RequireFor(api.CapRead, r.Job); err != nil {
			return err
		}
	}
	if r.Node != "" {
		n, err := s.findNode(s.machine.Snapshot(), r.Node)
		if err != nil {
			return err
		}
		r.Node = n.ID
	}
	return s.journal.Events(ctx, r, send)
}
