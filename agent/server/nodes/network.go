package nodes

import (
	"context"

	"cube/agent/server/auditlog"
	"cube/agent/server/replica"
	"cube/api"
	"cube/fsm"
)

// Network implements api.Nodes.
func (s *Service) Network(ctx context.Context, q api.Query) (*api.Network, api.ReadMeta, error) {
	return replica.Read(ctx, s.replica, q, replica.Lookup[*api.Network]{
		Keys: replica.StaticKeys(fsm.WatchKey{Table: fsm.TableNodes}),
		Get:  func(snapshot *fsm.Snapshot) (*api.Network, error) { return withRange(snapshot.Network()), nil },
	})
}

// SetNetwork implements api.Nodes.
func (s *Service) SetNetwork(_ context.Context, n api.Network, w api.WriteMeta) (*api.Network, error) {
	if err := n.Complete(); err != nil {
		return nil, err
	}
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	w = auditlog.About(w, n.Prefix().String(), "")
	if _, err := s.replica.Apply(&fsm.SetNetwork{Network: n}, replica.UserOrigin(w)); err != nil {
		return nil, err
	}
	return withRange(n), nil
}

func withRange(n api.Network) *api.Network {
	n.Range = n.Prefix()
	return &n
}
