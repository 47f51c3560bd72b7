package server

import (
	"context"
	"iter"
	"slices"
	"strings"

	"cube/api"
	"cube/fsm"
)

// allocations converts allocation rows to their API representation, preserving the order.
func allocations(snapshot *fsm.Snapshot, rows iter.Seq[api.AllocationRow]) []*api.Allocation {
	out := []*api.Allocation{}
	for row := range rows {
		if a, ok := allocationView(snapshot, row.ID); ok {
			out = append(out, a)
		}
	}
	return out
}

// allocationPage is like allocations, but returns only the rows that q selects. Without a limit, it fails if there are
// more than api.MaxPageSize rows. It doesn't truncate the list, because the caller would assume that it is complete.
func allocationPage(snapshot *fsm.Snapshot, rows iter.Seq[api.AllocationRow], q api.Query) ([]*api.Allocation, error) {
	var page []api.AllocationRow
	for row := range rows {
		switch {
		case q.Offset > 0:
			q.Offset--
			continue
		case len(page) == api.MaxPageSize:
			return nil, api.Errorf(api.CodeInvalid,
				"the result exceeds %d instances: use ?limit= and ?offset= to paginate", api.MaxPageSize)
		}
		if page = append(page, row); len(page) == q.Limit {
			break
		}
	}
	return allocations(snapshot, slices.Values(page)), nil
}

// allocationsOfJob returns a job's allocations, sorted by task and instance number, with the current allocation of each
// slot first.
func allocationsOfJob(snapshot *fsm.Snapshot, job string) []*api.Allocation {
	rows := slices.SortedFunc(snapshot.JobAllRows(job), func(a, b api.AllocationRow) int {
		if c := strings.Compare(a.Task, b.Task); c != 0 {
			return c
		}
		if a.Slot != b.Slot {
			return compareIDs(api.ID(a.Slot), api.ID(b.Slot))
		}
		return fsm.CurrentFirst(a, b)
	})
	return allocations(snapshot, slices.Values(rows))
}

// ListAllocations implements api.Allocations. The query prefix is matched against allocation IDs.
func (s *Server) ListAllocations(ctx context.Context, q api.Query) ([]*api.Allocation, api.ReadMeta, error) {
	p := api.PermissionsFrom(ctx)
	return read(ctx, s, q, lookup[[]*api.Allocation]{
		keys: staticKeys(fsm.WatchKey{Table: fsm.TableAllocations}),
		get: func(snapshot *fsm.Snapshot) ([]*api.Allocation, error) {
			if q.Prefix == "" {
				return allocationPage(snapshot, visibleRows(p, snapshot.Rows()), q)
			}
			return allocationPage(snapshot, func(yield func(api.AllocationRow) bool) {
				for _, id := range matchAllocations(p, snapshot, q.Prefix) {
					if row, ok := snapshot.Row(id); ok && !yield(row) {
						return
					}
				}
			}, q)
		},
	})
}

// matchAllocations returns the IDs that start with prefix. It ignores allocations that the caller cannot see, so that
// neither a result nor an ambiguity error reveals them.
func matchAllocations(p *api.Permissions, snapshot *fsm.Snapshot, prefix string) []api.ID {
	return slices.DeleteFunc(snapshot.FindAllocations(prefix), func(id api.ID) bool {
		row, _ := snapshot.Row(id)
		return !p.Sees(row.Job)
	})
}

func findAllocation(p *api.Permissions, snapshot *fsm.Snapshot, id string) (api.ID, error) {
	var found []api.ID
	if id != "" {
		found = matchAllocations(p, snapshot, id)
	}
	return resolve("allocation", id, found, snapshot.Text().Format)
}

// Allocation implements api.Allocations.
func (s *Server) Allocation(ctx context.Context, id string, q api.Query) (*api.Allocation, api.ReadMeta, error) {
	p := api.PermissionsFrom(ctx)
	return read(ctx, s, q, lookup[*api.Allocation]{
		keys: func(snapshot *fsm.Snapshot) ([]fsm.WatchKey, error) {
			key, err := findAllocation(p, snapshot, id)
			return []fsm.WatchKey{{Table: fsm.TableAllocations, ID: key}}, err
		},
		get: func(snapshot *fsm.Snapshot) (*api.Allocation, error) {
			key, err := findAllocation(p, snapshot, id)
			if err != nil {
				return nil, err
			}
			a, ok := allocationView(snapshot, key)
			if !ok {
				return nil, api.Errorf(api.CodeNotFound, "allocation %s no longer exists", id)
			}
			return a, nil
		},
	})
}

// StopAllocation implements api.Allocations.
func (s *Server) StopAllocation(ctx context.Context, id string, r api.StopRequest,
	w api.WriteMeta) (*api.EvaluationView, error) {
	p := api.PermissionsFrom(ctx)
	if _, err := s.currentLeadership(); err != nil {
		return nil, err
	}
	row, err := s.allocationRow(p, api.CapRun, id)
	if err != nil {
		return nil, err
	}
	snapshot := s.machine.Snapshot()
	chosen := func(o *api.AllocationRow) bool { return o.ID == row.ID }
	if err := s.refuseStop(ctx, snapshot, w, snapshot.NodeRows(row.Node, 0), chosen); err != nil {
		return nil, err
	}
	w = about(w, api.InstanceName(row.Job, row.Task, row.Slot), "")
	return s.writeForEvaluation(&fsm.StopAllocation{ID: row.ID, NoShutdownDelay: r.NoShutdownDelay}, w)
}
