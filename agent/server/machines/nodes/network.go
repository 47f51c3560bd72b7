package nodes

import (
	"context"

	"cube/agent/server/core/replica"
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

func withRange(n api.Network) *api.Network {
	n.Range = n.Prefix()
	return &n
}
