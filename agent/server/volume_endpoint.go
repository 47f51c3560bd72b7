package server

import (
	"context"
	"slices"

	"cube/api"
	"cube/fsm"
)

// volumes implements the operations for listing, creating and deleting volumes. Each node is the source of truth for
// its own volumes, and the replicated state only mirrors what the nodes report. A new volume therefore can't be used
// until its node has registered it.
type volumes struct {
	snapshot func() *fsm.Snapshot
	// watch returns a channel that is closed the next time the key changes.
	watch  func(fsm.WatchKey) <-chan struct{}
	worker func(node string) (api.Worker, error)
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
	p := api.PermissionsFrom(ctx)
	return read(ctx, s, q, lookup[[]*api.VolumeView]{
		keys: staticKeys(fsm.WatchKey{Table: fsm.TableNodes}, fsm.WatchKey{Table: fsm.TableAllocations},
			fsm.WatchKey{Table: fsm.TableVolumes}),
		get: func(snapshot *fsm.Snapshot) ([]*api.VolumeView, error) {
			return filterVolumes(p, s.volumes().list(p, snapshot, q.Prefix)), nil
		},
	})
}

// ReleaseVolume implements api.Volumes.
func (s *Server) ReleaseVolume(ctx context.Context, name string, on api.VolumeLocation,
	w api.WriteMeta) (*api.VolumeView, error) {
	p := api.PermissionsFrom(ctx)
	if err := s.checkWrite(w); err != nil {
		return nil, err
	}
	// Match the node against the volume's bindings rather than looking it up by name. The node may have been removed,
	// and another node may now have its name.
	found := slices.DeleteFunc(s.volumes().list(p, s.machine.Snapshot(), name), func(v *api.VolumeView) bool {
		return v.Name != name || len(v.Bindings) == 0 || !on.Matches(v.NodeID, v.NodeName)
	})
	switch {
	case len(found) == 0 && on.Node != "":
		return nil, api.Errorf(api.CodeNotFound, "no instance is bound to volume %.80q on node %.80q", name, on.Node)
	case len(found) == 0:
		return nil, api.Errorf(api.CodeNotFound, "no instance is bound to volume %.80q", name)
	case len(found) > 1:
		return nil, api.Errorf(api.CodeAmbiguous, "instances are bound to volume %[1]s on %[2]d nodes: use -node to "+
			"select a node. See 'cube volume status %[1]s'", name, len(found))
	}
	if err := authorizeVolumeChange(p, found[0]); err != nil {
		return nil, err
	}
	w = about(w, name, auditFields("node", found[0].NodeName))
	if _, err := s.proposer.apply(&fsm.ReleaseVolume{Node: found[0].NodeID, Volume: name}, userOrigin(w)); err != nil {
		return nil, err
	}
	return found[0], nil
}
