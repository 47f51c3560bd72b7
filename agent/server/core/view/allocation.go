package view

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"cube/api"
	"cube/api/reason"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/model"
)

// The state stores reasons as codes. The views in this file return copies for API responses, with the codes
// rendered as English text.

// Allocation returns an allocation with its reasons in words, or false if it doesn't exist.
func Allocation(s *fsm.Snapshot, id api.ID) (*api.Allocation, bool) {
	a, ok := s.Allocation(id)
	if ok {
		message, stop := s.AllocationReasons(id)
		a.Part = partOf(message)
		a.ListensElsewhere = model.ListensElsewhere(message)
		a.Message, a.DesiredReason = wording.Reason(message), wording.Reason(stop)
	}
	return a, ok
}

// partOf returns the name of the sidecar or hook that r refers to, or "" for the main instance.
func partOf(r api.Reason) string {
	_, name, _, _ := reason.Hook.Parse(r)
	return name
}

// Allocations converts allocation rows to their API representation, preserving the order.
func Allocations(snapshot *fsm.Snapshot, rows iter.Seq[model.AllocationRow]) []*api.Allocation {
	out := []*api.Allocation{}
	for row := range rows {
		if a, ok := Allocation(snapshot, row.ID); ok {
			out = append(out, a)
		}
	}
	return out
}

// AllocationPage is like allocations, but returns only the rows that q selects. Without a limit, it fails if there are
// more than api.MaxPageSize rows. It doesn't truncate the list, because the caller would assume that it is complete.
func AllocationPage(snapshot *fsm.Snapshot, rows iter.Seq[model.AllocationRow], q api.Query) ([]*api.Allocation,
	error) {
	var page []model.AllocationRow
	for row := range rows {
		switch {
		case q.Offset > 0:
			q.Offset--
			continue
		case len(page) == api.MaxPageSize:
			return nil, api.Errorf(api.CodeInvalid,
				"the result exceeds %d instances: use ?limit= and ?offset= to paginate", api.MaxPageSize)
		}
		page = append(page, row)
		if len(page) == q.Limit {
			break
		}
	}
	return Allocations(snapshot, slices.Values(page)), nil
}

// AllocationsOfJob returns a job's allocations, sorted by task and instance number, with the current allocation of each
// slot first.
func AllocationsOfJob(snapshot *fsm.Snapshot, job string) []*api.Allocation {
	rows := slices.SortedFunc(snapshot.JobAllRows(job), func(a, b model.AllocationRow) int {
		if c := strings.Compare(a.Task, b.Task); c != 0 {
			return c
		}
		if a.Slot != b.Slot {
			return cmp.Compare(a.Slot, b.Slot)
		}
		return fsm.CurrentFirst(a, b)
	})
	return Allocations(snapshot, slices.Values(rows))
}

// MatchAllocations returns the IDs that start with prefix. It ignores allocations that the caller cannot see, so that
// neither a result nor an ambiguity error reveals them.
func MatchAllocations(p *api.Permissions, snapshot *fsm.Snapshot, prefix string) []api.ID {
	return slices.DeleteFunc(snapshot.FindAllocations(prefix), func(id api.ID) bool {
		row, _ := snapshot.Row(id)
		return !p.Sees(row.Job)
	})
}

// FindAllocation resolves an ID prefix among the allocations that the caller sees.
func FindAllocation(p *api.Permissions, snapshot *fsm.Snapshot, id string) (api.ID, error) {
	var found []api.ID
	if id != "" {
		found = MatchAllocations(p, snapshot, id)
	}
	return Resolve("allocation", id, found, snapshot.Text().Format)
}

// TaskOf returns the allocation's task, or nil if the job version has been deleted.
func TaskOf(s *fsm.Snapshot, row *model.AllocationRow) *api.Task {
	if job := s.JobVersion(row.Job, row.Version); job != nil {
		return job.Task(row.Task).ForSlot(row.Slot)
	}
	return nil
}
