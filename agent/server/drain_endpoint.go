package server

import (
	"context"

	"cube/agent/server/loops"
	"cube/api"
	"cube/fsm"
)

// DrainNode implements api.Drains.
func (s *Server) DrainNode(ctx context.Context, id string, r api.DrainRequest, w api.WriteMeta) (*api.NodeView, error) {
	if err := r.Check(); err != nil {
		return nil, err
	}
	snapshot := s.machine.Snapshot()
	if n, err := s.findNode(snapshot, id); err == nil { // Otherwise, writeNode reports the error.
		drained := *n
		drained.Drain = &api.Drain{IgnoreSystem: r.IgnoreSystem || r.Reboot, Reboot: r.Reboot}
		evicts := func(row *api.AllocationRow) bool {
			j := snapshot.JobVersion(row.Job, row.Version)
			return drained.Drain.Drains(j.Type) && !drained.KeepsForReboot(j, row.Task)
		}
		if err := s.refuseStop(ctx, snapshot, w, snapshot.NodeRows(n.ID, 0), evicts); err != nil {
			return nil, err
		}
	}
	return s.writeNode(id, w, func(node string) fsm.Body { return &fsm.DrainNode{Node: node, Begin: &r} })
}

// CancelDrain implements api.Drains.
func (s *Server) CancelDrain(_ context.Context, id string, r api.CancelDrainRequest,
	w api.WriteMeta) (*api.NodeView, error) {
	return s.writeNode(id, w, func(node string) fsm.Body { return &fsm.DrainNode{Node: node, Cancel: &r} })
}

// NodeDrain implements api.Drains.
func (s *Server) NodeDrain(ctx context.Context, id string, q api.Query) (*api.DrainStatus, api.ReadMeta, error) {
	return read(ctx, s, q, lookup[*api.DrainStatus]{
		keys: func(snapshot *fsm.Snapshot) ([]fsm.WatchKey, error) {
			n, err := s.findNode(snapshot, id)
			if err != nil {
				return nil, err
			}
			keys := []fsm.WatchKey{{Table: fsm.TableNodes, Key: n.ID}}
			if n.Drain.Active() { // drain progress also depends on evaluations and on instances on other nodes
				keys = append(keys, fsm.WatchKey{Table: fsm.TableEvaluations},
					fsm.WatchKey{Table: fsm.TableAllocations})
			}
			return keys, nil
		},
		get: func(snapshot *fsm.Snapshot) (*api.DrainStatus, error) {
			n, err := s.findNode(snapshot, id)
			if err != nil {
				return nil, err
			}
			return filterDrain(api.PermissionsFrom(ctx), loops.DrainStatus(snapshot, n)), nil
		},
	})
}
