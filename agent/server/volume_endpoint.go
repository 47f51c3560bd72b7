package server

import (
	"context"
	"slices"

	"cube/api"
	"cube/fsm"
)

// volumes lists, creates and deletes volumes. Nodes are the source of truth and the state only mirrors what they
// register, so a new volume becomes usable once its node has registered it.
type volumes struct {
	snapshot func() *fsm.Snapshot
	watch    func(fsm.WatchKey) <-chan struct{} // closed at the next change
	worker   func(node string) (api.Worker, error)
	// allocations returns a node's non-terminal allocations.
	allocations func(s *fsm.Snapshot, node string) []*api.Allocation
}

func (s *Server) volumes() *volumes {
	return &volumes{
		snapshot: s.machine.Snapshot,
		watch:    s.machine.Watch,
		worker:   s.workerOf,
		allocations: func(snapshot *fsm.Snapshot, node string) []*api.Allocation {
			if len(snapshot.NodeVolumes(node)) == 0 {
				return nil
			}
			return slices.DeleteFunc(allocations(snapshot, snapshot.NodeRows(node, 0)), func(a *api.Allocation) bool {
				return a.Phase.Terminal()
			})
		},
	}
}

// ListVolumes implements api.Volumes.
func (s *Server) ListVolumes(ctx context.Context, q api.Query) ([]*api.VolumeView, api.ReadMeta, error) {
	return read(ctx, s, q, lookup[[]*api.VolumeView]{
		keys: staticKeys(fsm.WatchKey{Table: fsm.TableNodes}, fsm.WatchKey{Table: fsm.TableAllocations}),
		get: func(snapshot *fsm.Snapshot) ([]*api.VolumeView, error) {
			return s.volumes().list(snapshot, q.Prefix), nil
		},
	})
}

// CreateVolume implements api.Volumes.
func (s *Server) CreateVolume(ctx context.Context, o api.VolumeOrder, w api.WriteMeta) (*api.VolumeView, error) {
	if err := o.Check(); err != nil {
		return nil, err
	}
	if err := s.checkWrite(w); err != nil {
		return nil, err
	}
	n, err := findNode(s.machine.Snapshot(), o.Node)
	if err != nil {
		return nil, err
	}
	return s.volumes().create(ctx, n, o, w)
}

// DeleteVolume implements api.Volumes.
func (s *Server) DeleteVolume(ctx context.Context, name string, r api.VolumeRemoval,
	w api.WriteMeta) (*api.VolumeView, error) {
	if err := s.checkWrite(w); err != nil {
		return nil, err
	}
	snapshot, node := s.machine.Snapshot(), (*api.Node)(nil)
	if r.Node != "" {
		var err error
		if node, err = findNode(snapshot, r.Node); err != nil {
			return nil, err
		}
	}
	v, err := s.volumes().find(snapshot, name, node)
	if err != nil {
		return nil, err
	}
	return s.volumes().delete(ctx, v, r.Data)
}
