package jobs

import (
	"context"
	"io"
	"strconv"
	"strings"

	"cube/agent/server/core/auditlog"
	"cube/agent/server/core/replica"
	"cube/agent/server/core/view"
	"cube/api"
	"cube/fsm"
	"cube/internal/model"
)

// ListAllocations implements api.Allocations. The query prefix is matched against allocation IDs.
func (s *Service) ListAllocations(ctx context.Context, q api.Query) ([]*api.Allocation, api.ReadMeta, error) {
	p := api.PermissionsFrom(ctx)
	return replica.Read(ctx, s.replica, q, replica.Lookup[[]*api.Allocation]{
		Keys: replica.StaticKeys(fsm.WatchKey{Table: fsm.TableAllocations}),
		Get: func(snapshot *fsm.Snapshot) ([]*api.Allocation, error) {
			if q.Prefix == "" {
				return view.AllocationPage(snapshot, view.VisibleRows(p, snapshot.Rows()), q)
			}
			return view.AllocationPage(snapshot, func(yield func(model.AllocationRow) bool) {
				for _, id := range view.MatchAllocations(p, snapshot, q.Prefix) {
					if row, ok := snapshot.Row(id); ok && !yield(row) {
						return
					}
				}
			}, q)
		},
	})
}

// Allocation implements api.Allocations.
func (s *Service) Allocation(ctx context.Context, id string, q api.Query) (*api.Allocation, api.ReadMeta, error) {
	p := api.PermissionsFrom(ctx)
	return replica.Read(ctx, s.replica, q, replica.Lookup[*api.Allocation]{
		Keys: func(snapshot *fsm.Snapshot) ([]fsm.WatchKey, error) {
			key, err := view.FindAllocation(p, snapshot, id)
			return []fsm.WatchKey{{Table: fsm.TableAllocations, ID: key}}, err
		},
		Get: func(snapshot *fsm.Snapshot) (*api.Allocation, error) {
			key, err := view.FindAllocation(p, snapshot, id)
			if err != nil {
				return nil, err
			}
			a, ok := view.Allocation(snapshot, key)
			if !ok {
				return nil, api.Errorf(api.CodeNotFound, "allocation %s no longer exists", id)
			}
			return a, nil
		},
	})
}

// StopAllocation implements api.Allocations.
func (s *Service) StopAllocation(ctx context.Context, id string, r api.StopRequest,
	w api.WriteMeta) (*api.EvaluationView, error) {
	p := api.PermissionsFrom(ctx)
	if _, err := s.replica.CurrentLeadership(); err != nil {
		return nil, err
	}
	row, err := s.allocationRow(p, api.CapRun, id)
	if err != nil {
		return nil, err
	}
	w = auditlog.About(w, api.InstanceName(row.Job, row.Task, row.Slot), "")
	return s.writeForEvaluation(&fsm.StopAllocation{ID: row.ID, NoShutdownDelay: r.NoShutdownDelay}, w)
}

// allocationRow looks up an allocation by ID prefix and checks that the caller has the required capability.
func (s *Service) allocationRow(p *api.Permissions, c api.Capability, id string) (row model.AllocationRow, err error) {
	snapshot := s.replica.Snapshot()
	key, err := view.FindAllocation(p, snapshot, id)
	if err != nil {
		if _, notLeading := s.replica.CurrentLeadership(); notLeading != nil {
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
func (s *Service) Logs(ctx context.Context, id string, r api.LogRequest) (io.ReadCloser, error) {
	row, err := s.allocationRow(api.PermissionsFrom(ctx), api.CapRead, id)
	if err == nil {
		r, err = authorizeLogs(ctx, s.replica.Snapshot(), row, r)
	}
	if err != nil {
		return nil, err
	}
	worker, err := s.dispatcher.WorkerOf(row.Node)
	if err != nil {
		return nil, err
	}
	return worker.Logs(ctx, row.ID, r)
}

// Exec implements api.Allocations. Requests are routed in the same way as for Logs.
func (s *Service) Exec(ctx context.Context, id string, r api.ExecRequest) (io.ReadWriteCloser, error) {
	if err := r.Check(); err != nil {
		return nil, err
	}
	row, err := s.allocationRow(api.PermissionsFrom(ctx), api.CapExec, id)
	if err != nil {
		return nil, err
	}
	if err := s.access.NewHostCheck(ctx).Instance(row); err != nil {
		return nil, err
	}
	if r.Fresh && !s.replica.Snapshot().Job(row.Job).IsConsole() {
		return nil, api.Errorf(api.CodeInvalid, "allocation %.8s is not a console", id)
	}
	needsRunningTask := r.Part == "" && !r.Fresh
	if row.Phase.Terminal() || (needsRunningTask && row.Phase != api.PhaseRunning) {
		if _, err := s.replica.CurrentLeadership(); err != nil {
			return nil, err // our state may be stale, so let the leader handle the request
		}
		return nil, api.Errorf(api.CodeConflict, "%s (allocation %.8s) is not running (status: %s)",
			api.InstanceName(row.Job, row.Task, row.Slot), s.replica.Snapshot().Text().Format(row.ID), row.Phase)
	}
	worker, err := s.dispatcher.WorkerOf(row.Node)
	if err != nil {
		return nil, err
	}
	if err := s.recordExec(ctx, row, r); err != nil {
		return nil, err
	}
	return worker.Exec(ctx, row.ID, r)
}

// recordExec records the program name in the audit log, but not its arguments or environment, which often contain
// passwords.
func (s *Service) recordExec(ctx context.Context, row model.AllocationRow, r api.ExecRequest) error {
	request := api.AuditFrom(ctx)
	if request == nil {
		return nil
	}
	e := *request
	var key, value string
	switch {
	case r.Port != 0:
		key, value = "port-forward", strconv.Itoa(int(r.Port))
	case r.Copy != nil && r.Copy.In:
		key, value = "copy-to", r.Copy.Path
	case r.Copy != nil:
		key, value = "copy-from", r.Copy.Path
	case len(r.Command) == 0:
		key, value = "program", "the task's own"
	default:
		key = "program"
		value, _, _ = strings.Cut(r.Command[0], " ") // in case the whole command line was quoted
		value, _, _ = strings.Cut(value, "=")
	}
	e.Object = api.InstanceName(row.Job, row.Task, row.Slot)
	e.Detail = auditlog.Fields("node", s.replica.Snapshot().NodeName(row.Node), key, value, "part", r.Part,
		"user", r.User)
	return s.audit.RecordAccess(ctx, e)
}
