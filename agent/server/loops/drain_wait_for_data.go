package loops

import (
	"cube/api"
	"cube/fsm"
)

// pendingDataMigrations returns the instances that have moved off n but whose data hasn't been fetched by their
// replacements yet. The drain waits for these migrations because a drained machine is likely to be shut down.
func pendingDataMigrations(s *fsm.Snapshot, n *api.Node) (out []api.DrainingInstance) {
	const ended = 1 // passing 0 would make NodeRows skip terminal allocations
	for row := range s.NodeRows(n.ID, ended) {
		job := s.Job(row.Job)
		if row.Live() || row.Desired != api.DesiredStop || job == nil || job.Stopped {
			continue
		}
		t := job.Task(row.Task)
		if t == nil || !t.MovesData() || int64(row.Slot) >= int64(t.Count) {
			continue
		}
		successor, ok := s.Successor(row.ID)
		i := drainingInstance(s, &row)
		switch {
		case ok && (successor.Node == n.ID || successor.Phase >= api.PhaseRunning):
			continue
		case ok:
			i.Successor, i.Node, i.Health = s.Text().Format(successor.ID), s.NodeName(successor.Node), successor.Health
			i.Waits = i.Name + " is starting on " + i.Node + " and still has to copy its data from this node"
		case isReplaced(s, &row):
			continue
		default:
			i.Waits = i.Name + " has no replacement yet, and its data is still on this node"
		}
		out = append(out, i)
	}
	return out
}

// leavingVolumes returns the volumes that are being copied off n. The drain also waits for these copies to finish.
func leavingVolumes(s *fsm.Snapshot, n *api.Node) (out []*api.VolumeMove) {
	for _, m := range s.VolumeMoves() {
		if m.From == n.ID && m.Undecided() {
			out = append(out, m)
		}
	}
	return out
}

// isReplaced reports whether the given allocation has been superseded by another one in the same slot.
func isReplaced(s *fsm.Snapshot, row *api.AllocationRow) bool {
	for other := range s.JobAllRows(row.Job) {
		if other.Task == row.Task && other.Slot == row.Slot && fsm.CurrentFirst(other, *row) < 0 {
			return true
		}
	}
	return false
}
