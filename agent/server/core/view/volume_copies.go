package view

import (
	"slices"
	"time"

	"cube/api"
	"cube/api/wording"
	"cube/fsm"
)

// CopyProblems returns the problems of the volumes that the caller can see and that selects accepts.
func CopyProblems(p *api.Permissions, s *fsm.Snapshot, selects func(*api.NodeVolume) bool) (out []api.Problem) {
	for n := range s.Nodes() {
		for i := range n.Volumes {
			if v := &n.Volumes[i]; selects(v) && SeesVolume(p, v) {
				if problem := CopyProblem(s, n, v); problem != nil {
					problem.NodeID = n.ID
					out = append(out, *problem)
				}
			}
		}
	}
	return out
}

// CopyProblem returns nil unless a node's volume was emptied, or is a second copy of what an instance uses.
func CopyProblem(s *fsm.Snapshot, n *api.Node, v *api.NodeVolume) *api.Problem {
	if n.Status == api.NodeDown || slices.Contains(n.MovingVolumes, v.Name) {
		return nil
	}
	switch {
	case v.State == api.CopyReplaced && !s.Held() && s.IsFormerPrimary(api.Copy{ID: v.ID, NodeID: n.ID}):
		return nil // It is on its way to the trash.
	case v.State.IsSpare():
		row, _ := s.VolumeOfCopy(n.ID, v.Name, v.ID)
		home := row.Home()
		homeElsewhere := home != nil && home.ID != v.ID
		if !v.Empty && homeElsewhere && s.VolumeData(home.NodeID, v.Name).Lost {
			return new(wording.LastCopyProblem(n.Name, v))
		}
		return new(wording.SpareCopyProblem(n.Name, v))
	case v.Emptied:
		data := s.VolumeData(n.ID, v.Name)
		return new(wording.EmptiedProblem(&data, v.Empty))
	}
	return nil
}

// FilterTrash returns the copies that the caller can see.
func FilterTrash(p *api.Permissions, all []api.TrashedCopy) (seen []api.TrashedCopy) {
	for _, t := range all {
		if p.SeesAll() || SeesAnyOf(p, t.Namespaces) {
			t.Namespaces = FilterNamespaces(p, t.Namespaces)
			t.Label = FilterLabel(p, t.Label)
			seen = append(seen, t)
		}
	}
	return seen
}

// StartedEmptyProblems returns a problem for each volume that the caller can see, and whose files have vanished within
// the last day. Cube can't tell when the user has dealt with that, so the problem simply expires.
func StartedEmptyProblems(p *api.Permissions, s *fsm.Snapshot, now time.Time) (out []api.Problem) {
	for n := range s.Nodes() {
		for i := range n.Volumes {
			if v := &n.Volumes[i]; now.Sub(v.StartedEmpty).Abs() < 24*time.Hour && SeesVolume(p, v) {
				data := s.VolumeData(n.ID, v.Name)
				out = append(out, wording.StartedEmptyProblem(&data, v.StartedEmpty))
			}
		}
	}
	return out
}
