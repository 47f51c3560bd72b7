package server

import (
	"context"
	"io"

	"cube/api"
)

// allocationRow looks up an allocation by ID prefix and checks that the caller has the required capability.
func (s *Server) allocationRow(p *api.Permissions, c api.Capability, id string) (row api.AllocationRow, err error) {
	snapshot := s.machine.Snapshot()
	key, err := findAllocation(p, snapshot, id)
	if err != nil {
		if _, notLeading := s.currentLeadership(); notLeading != nil {
			return row, notLeading // our state may be stale, so let the leader handle the request
		}
		return row, err
	}
	row, ok := snapshot.Row(key)
	if !ok {
		return row, api.Errorf(api.CodeNotFound, "allocation %s no longer exists", id)
	}
	return row, p.RequireFor(c, row.Job)
}

// Logs implements api.Allocations. The leader can reach any node, while followers can only reach the nodes connected to
// them.
func (s *Server) Logs(ctx context.Context, id string, r api.LogRequest) (io.ReadCloser, error) {
	row, err := s.allocationRow(api.PermissionsFrom(ctx), api.CapLogs, id)
	if err != nil {
		return nil, err
	}
	worker, err := s.workerOf(row.Node)
	if err != nil {
		return nil, err
	}
	return worker.Logs(ctx, row.ID, r)
}

// Exec implements api.Allocations. Requests are routed in the same way as for Logs.
func (s *Server) Exec(ctx context.Context, id string, r api.ExecRequest) (io.ReadWriteCloser, error) {
	if err := r.Check(); err != nil {
		return nil, err
	}
	row, err := s.allocationRow(api.PermissionsFrom(ctx), api.CapExec, id)
	if err != nil {
		return nil, err
	}
	if err := s.newHostCheck(ctx).instance(row); err != nil {
		return nil, err
	}
	if r.Fresh && !s.machine.Snapshot().Job(row.Job).IsConsole() {
		return nil, api.Errorf(api.CodeInvalid, "allocation %.8s is not a console", id)
	}
	if row.Phase != api.PhaseRunning && (r.Part == "" && !r.Fresh || row.Phase.Terminal()) {
		if _, err := s.currentLeadership(); err != nil {
			return nil, err // our state may be stale, so let the leader handle the request
		}
		return nil, api.Errorf(api.CodeConflict, "%s (allocation %.8s) is not running (status: %s)",
			api.InstanceName(row.Job, row.Task, row.Slot), s.machine.Snapshot().Text().Format(row.ID), row.Phase)
	}
	worker, err := s.workerOf(row.Node)
	if err != nil {
		return nil, err
	}
	if err := s.recordExec(ctx, row, r); err != nil {
		return nil, err
	}
	return worker.Exec(ctx, row.ID, r)
}
