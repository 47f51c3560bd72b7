package view

import (
	"slices"

	"cube/api"
	"cube/api/wording"
	"cube/fsm"
)

// OutageProblems returns a problem for each of the bindings' volumes that is needed, but on a lost or drained node.
func OutageProblems(p *api.Permissions, s *fsm.Snapshot, bindings []api.VolumeBinding) (out []api.Problem) {
	seen := map[string]bool{}
	for _, b := range bindings {
		if seen[b.VolumeID] || b.Borrowed {
			continue
		}
		if !p.Sees(b.Job) || !isNeeded(s, &b) {
			continue
		}
		n := s.Node(b.NodeID)
		switch {
		case n == nil || n.Status == api.NodeDown:
			d := s.VolumeData(b.NodeID, b.Volume)
			d.Job = b.Job
			out = append(out, wording.UnreachableDataProblem(&d))
			seen[b.VolumeID] = true
		case stoppedByDrain(s, n, &b):
			out = append(out, wording.DrainedDataProblem(&b, n))
			seen[b.VolumeID] = true
		}
	}
	return out
}

// isNeeded reports whether a binding ties a slot that should run to its node.
func isNeeded(s *fsm.Snapshot, b *api.VolumeBinding) bool {
	j := s.Job(b.Job)
	if j == nil || j.Stopped {
		return false
	}
	if b.State == api.CopyPending || b.Use.Unused {
		return false
	}
	t := j.Task(b.Task) // nil if it was renamed
	return t == nil || int(b.Slot) < j.CountOf(t)
}

// StoppedByDrain returns the names of the instances that have left a drained node, but can't run on another.
func StoppedByDrain(s *fsm.Snapshot, n *api.Node) (names []string) {
	for _, v := range n.Volumes {
		for _, b := range s.VolumeBindingsOn(n.ID, v.Name) {
			if isNeeded(s, &b) && stoppedByDrain(s, n, &b) {
				names = append(names, b.Instance())
			}
		}
	}
	for _, h := range s.HostBindingsOn(n.ID) {
		if h.Unused {
			continue
		}
		b := api.VolumeBinding{Job: h.Job, Task: h.Task, Slot: h.Slot}
		if isNeeded(s, &b) && stoppedByDrain(s, n, &b) {
			names = append(names, b.Instance())
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func stoppedByDrain(s *fsm.Snapshot, n *api.Node, b *api.VolumeBinding) bool {
	if n.Drain == nil || !n.Ineligible {
		return false
	}
	j := s.Job(b.Job)
	if j.Type != api.JobService || slices.Contains(n.MovingVolumes, b.Volume) {
		return false
	}
	t := j.Task(b.Task)
	isMigration := t != nil && j.MustComplete(t) // If it still has to run, the tasks that wait for it say so.
	if isMigration || s.Completed(j.Name, b.Task, j.Version, b.Slot) {
		return false
	}
	for row := range s.NodeRows(n.ID) {
		sameSlot := row.Job == b.Job && row.Task == b.Task && row.Slot == b.Slot
		if sameSlot && row.Live() {
			return false
		}
	}
	return true
}
