package dispatcher

import (
	"context"
	"io"

	"cube/agent/server/view"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/rpc"
	"cube/internal/lib/session"
)

// Sticky data follows its instance between nodes: the node running the replacement fetches the data directory from the
// node that ran the previous instance.

// maxPrevious is the maximum number of previous instances in an assignment. It matches the number that the state
// retains per slot.
const maxPrevious = 3

// assignPrevious adds details about the slot's previous instances to the assignment. These tell the node where to fetch
// the data and whether the instance being replaced is still running on another node.
func assignPrevious(s *fsm.Snapshot, row *api.AllocationRow, a *api.Assignment) {
	if row.Replaces == 0 || row.Desired != api.DesiredRun {
		return
	}
	previous, ok := s.Row(row.Replaces)
	if !ok {
		return
	}
	a.Moved = previous.Version == row.Version && previous.Node != row.Node &&
		(previous.Live() || previous.Desired == api.DesiredStop)
	if t := view.TaskOf(s, row); t == nil || !t.MovesData() || row.Phase > api.PhasePreparing {
		return
	}
	elsewhere := false
	for n := 0; ok && n < maxPrevious; n++ {
		if !previous.Live() {
			a.Previous = append(a.Previous, api.PreviousAllocation{Allocation: previous.ID, Node: previous.Node,
				NodeName: s.NodeName(previous.Node)})
			elsewhere = elsewhere || previous.Node != row.Node
		}
		previous, ok = s.Row(previous.Replaces)
	}
	if !elsewhere { // If all previous instances ran on this node, there is nothing to fetch.
		a.Previous = nil
	}
}

// checkFetch verifies that the given node is allowed to fetch a previous allocation's data and returns that allocation.
// The node must be running a later instance in the same slot, and the previous allocation must be terminal. See
// rpc.DataMigrator for the error codes.
func checkFetch(s *fsm.Snapshot, node string, r rpc.FetchRequest) (previous api.AllocationRow, err error) {
	current, ok := s.Row(r.Allocation)
	if !ok { // Return a retryable error, since this server's state may be stale.
		return previous, api.Errorf(api.CodeUnavailable, "allocation %s not found", s.Text().Format(r.Allocation))
	}
	t := view.TaskOf(s, &current)
	if current.Node != node || !current.Wanted() || t == nil || !t.MovesData() {
		return previous, api.Errorf(api.CodeForbidden,
			"node %.32s is not running allocation %s, or data migration is not enabled for the task", node,
			s.Text().Format(current.ID))
	}
	previous, ok = s.Row(r.Previous)
	switch {
	case !ok:
		return previous, api.Errorf(api.CodeNotFound, "allocation %s no longer exists", s.Text().Format(r.Previous))
	case previous.Job != current.Job || previous.Task != current.Task || previous.Slot != current.Slot ||
		previous.ID >= current.ID:
		return previous, api.Errorf(api.CodeForbidden, "allocation %s is not a predecessor of allocation %s",
			s.Text().Format(previous.ID), s.Text().Format(current.ID))
	case previous.Live():
		return previous, api.Errorf(api.CodeBusy, "allocation %s has not stopped yet", s.Text().Format(previous.ID))
	}
	switch n := s.Node(previous.Node); {
	case n == nil:
		return previous, api.Errorf(api.CodeNotFound, "the node that ran allocation %s no longer exists",
			s.Text().Format(previous.ID))
	case n.Status == api.NodeDown:
		return previous, api.Errorf(api.CodeConflict, "node %s is down", n.Name)
	}
	return previous, nil
}

// Fetch implements rpc.DataMigrator. If the node holding the data isn't connected to this server, the request is
// forwarded to the leader, which knows where every node is connected. Requests are forwarded at most once.
func (s *Service) Fetch(ctx context.Context, node string, r rpc.FetchRequest) (io.ReadCloser, error) {
	previous, err := checkFetch(s.replica.Snapshot(), node, r)
	if err != nil {
		return nil, err
	}
	worker, err := s.WorkerOf(previous.Node)
	if from, ok := session.From(ctx); api.CodeOf(err) == api.CodeNotLeader && !(ok && from.Role == api.RoleServer) {
		leader, self, known := s.replica.LeaderInfo()
		if !known || self {
			return nil, err
		}
		return rpc.NewDataMigrator(s.peers.Transport(leader.ID)).Fetch(ctx, node, r)
	}
	if err != nil {
		return nil, err
	}
	return worker.EphemeralDisk(ctx, r.Previous, r.Copied)
}
