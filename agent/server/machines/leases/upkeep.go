package leases

import (
	"context"
	"time"

	"cube/agent/server/core/loop"
	"cube/agent/server/core/replica"
	"cube/api"
	"cube/fsm"
	"cube/internal/protocol/lease"
)

// Lead records the leases that the nodes enforce, lifts the fences of machines that are back, and ends the leases that
// nothing needs.
func (s *Service) Lead(l *replica.Leadership) {
	state := s.replica.LoopState("leases")
	l.Go(func(ctx context.Context) error {
		return loop.Run(ctx, state.Now, func(now time.Time) (loop.Wakeup, error) {
			next := loop.Wakeup{Changes: [4]<-chan struct{}{s.reported.Wait(), state.Watch(fsm.TableVolumes)},
				Pause: loop.MigrationInterval}
			snapshot := state.Machine.Snapshot()
			if len(snapshot.Leases()) > 0 { // No table changes with the servers, or with a session.
				next.Changes[2], next.At = state.Watch(fsm.TableNodes), now.Add(lease.Interval)
			}
			for _, c := range s.dueChanges(snapshot) {
				if err := state.Apply(c); err != nil {
					state.Logger.Debug("failed to change a lease, retrying", "error", err)
				}
			}
			return next, nil
		})
	})
}

func (s *Service) dueChanges(state *fsm.Snapshot) (changes []*fsm.ChangeLeases) {
	s.mu.Lock()
	for node, r := range s.reports {
		changes = append(changes,
			&fsm.ChangeLeases{Node: node, Volumes: r.Enforced, Step: fsm.LeaseRecord, Seen: r.Seen.Index})
	}
	clear(s.reports)
	s.mu.Unlock()
	possible := Possible(state, s.Voters())
	for _, l := range state.Leases() {
		if step := s.nextStep(state, l, possible); step != "" {
			changes = append(changes, &fsm.ChangeLeases{Node: l.NodeID, Volumes: []string{l.Volume}, Step: step})
		}
	}
	return changes
}

func (s *Service) nextStep(state *fsm.Snapshot, l fsm.Lease, possible bool) fsm.LeaseStep {
	n, j := state.Node(l.NodeID), state.FailoverJob(l.NodeID, l.Volume)
	_, connected := s.dispatcher.SessionServer(l.NodeID)
	switch {
	case n == nil:
		return fsm.LeaseEnd
	case !state.IsHomeOn(l.NodeID, l.Volume):
		if s.dispatcher.Reaches(n) && state.NodeVolumes(n.ID)[l.Volume].Writers == 0 { // It has stopped its writers.
			return fsm.LeaseEnd
		}
	case l.State == fsm.LeaseHeld:
		if j == nil || !possible {
			return fsm.LeaseEnd
		}
	case connected && n.Status != api.NodeDown && !state.IsOutOfOrder(n.ID, j):
		return fsm.LeaseLift
	}
	return ""
}
