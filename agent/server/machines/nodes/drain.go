package nodes

import (
	"context"
	"fmt"
	"time"

	"cube/agent/server/core/loop"
	"cube/agent/server/core/replica"
	"cube/api"
	"cube/fsm"
)

// DrainNode implements api.Nodes.
func (s *Service) DrainNode(_ context.Context, id string, r api.DrainRequest,
	w api.WriteMeta) (*api.NodeView, error) {
	if err := r.Check(); err != nil {
		return nil, err
	}
	return s.writeNode(id, w, func(node string) fsm.Body { return &fsm.DrainNode{Node: node, Begin: &r} })
}

// CancelDrain implements api.Nodes.
func (s *Service) CancelDrain(_ context.Context, id string, r api.CancelDrainRequest,
	w api.WriteMeta) (*api.NodeView, error) {
	return s.writeNode(id, w, func(node string) fsm.Body { return &fsm.DrainNode{Node: node, Cancel: &r} })
}

// NodeDrain implements api.Nodes.
func (s *Service) NodeDrain(ctx context.Context, id string, q api.Query) (*api.DrainStatus, api.ReadMeta, error) {
	return replica.Read(ctx, s.replica, q, replica.Lookup[*api.DrainStatus]{
		Keys: func(snapshot *fsm.Snapshot) ([]fsm.WatchKey, error) {
			n, err := s.dispatcher.FindNode(snapshot, id)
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
		Get: func(snapshot *fsm.Snapshot) (*api.DrainStatus, error) {
			n, err := s.dispatcher.FindNode(snapshot, id)
			if err != nil {
				return nil, err
			}
			return filterDrain(api.PermissionsFrom(ctx), DrainStatus(snapshot, n)), nil
		},
	})
}

// DrainLoop advances each drain to its next stage once its instances have left the node or its deadline has passed.
// Deadlines are replicated, so a new leader picks up where the previous one left off.
type DrainLoop struct{ loop.State }

// Run runs the loop until ctx is canceled or a Raft write fails.
func (d *DrainLoop) Run(ctx context.Context) error { return loop.Run(ctx, d.Now, d.pass) }

func (d *DrainLoop) pass(now time.Time) (loop.Wakeup, error) {
	nodes, allocations := d.Watch(fsm.TableNodes), d.Watch(fsm.TableAllocations)
	due, deadline := DueDrains(d.Machine.Snapshot(), now)
	for _, node := range due {
		if err := d.Apply(&fsm.DrainNode{Node: node}); err != nil {
			return loop.Wakeup{}, fmt.Errorf("failed to drain node %s: %w", node, err)
		}
	}
	switch {
	case len(due) > 0:
		return loop.Wakeup{At: now}, nil
	case deadline.IsZero(): // No drain is in progress.
		return loop.Wakeup{Changes: [4]<-chan struct{}{nodes}, Pause: loop.MigrationInterval}, nil
	}
	return loop.Wakeup{Changes: [4]<-chan struct{}{nodes, allocations}, At: deadline,
		Pause: loop.MigrationInterval}, nil
}

// DueDrains returns the IDs of the nodes whose drains are ready to advance to the next stage. It also returns the
// earliest deadline among the remaining drains, or zero if there are none.
func DueDrains(s *fsm.Snapshot, now time.Time) (due []string, deadline time.Time) {
	for n := range s.Nodes() {
		if !n.Drain.Active() {
			continue
		}
		expired := !now.Before(n.Drain.Deadline)
		if s.DrainDue(n, now.UnixNano()) && (expired || len(leavingVolumes(s, n)) == 0) {
			due = append(due, n.ID)
			continue
		}
		at := n.Drain.Deadline
		if n.Drain.Stage == api.DrainForced {
			// The deadline has passed and the remaining instances are stopping. The loop wakes up when they exit, so
			// this timer is only a fallback.
			at = now.Add(time.Hour)
		}
		if deadline.IsZero() || at.Before(deadline) {
			deadline = at
		}
	}
	return due, deadline
}

// leavingVolumes returns the volumes that are being copied off n. The drain also waits for these copies to finish.
func leavingVolumes(s *fsm.Snapshot, n *api.Node) (out []*api.VolumeMove) {
	for _, m := range s.VolumeMoves() {
		if m.From == n.ID && m.Cancelable() {
			out = append(out, m)
		}
	}
	return out
}
