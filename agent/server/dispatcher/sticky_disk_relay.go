package dispatcher

import (
	"context"
	"io"

	"cube/agent/server/view"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/model"
	"cube/internal/lib/rpc"
	"cube/internal/lib/session"
)

// Sticky data follows its instance between nodes: the node running the replacement fetches the data directory from the
// node that ran the previous instance.

// assignPrevious adds details about the slot's previous instances to the assignment. These tell the node where to fetch
// the data and whether the instance being replaced is still running on another node.
func assignPrevious(s *fsm.Snapshot, row *model.AllocationRow, a *model.Assignment) {
	if row.Desired != api.DesiredRun {
		return
	}
	a.Previous = s.StickyDisk(row)
	if previous, ok := s.Row(row.Replaces); ok {
		a.Moved = previous.Version == row.Version && previous.Node != row.Node &&
			(previous.Live() || previous.Desired == api.DesiredStop)
	}
}

// checkFetch verifies that the given node is allowed to fetch a previous allocation's data and returns that allocation.
// The node must be running a later instance in the same slot, and the previous allocation must be terminal. See
// rpc.DataMigrator for the error codes.
func checkFetch(s *fsm.Snapshot, node string, r rpc.FetchRequest) (previous model.PreviousAllocation, err error) {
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
	previous = s.StickyDisk(&current)
	switch row, known := s.Row(r.Previous); {
	case previous.Allocation != r.Previous:
		return previous, api.Errorf(api.CodeForbidden, "allocation %s does not have the data of allocation %s",
			s.Text().Format(r.Previous), s.Text().Format(current.ID))
	case known && row.Live():
		return previous, api.Errorf(api.CodeBusy, "allocation %s has not stopped yet", s.Text().Format(row.ID))
	}
	switch n := s.Node(previous.Node); {
	case n == nil:
		return previous, api.Errorf(api.CodeNotFound, "node %s is no longer in the cluster", previous.NodeName)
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
