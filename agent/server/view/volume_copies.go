package view

import (
	"slices"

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
					out = append(out, *problem)
				}
			}
		}
	}
	return out
}

// CopyProblem returns nil unless a node's volume was emptied, or is a second copy of what an instance uses.
func CopyProblem(s *fsm.Snapshot, n *api.Node, v *api.NodeVolume) *api.Problem {
	switch {
	case n.Status == api.NodeDown || slices.Contains(n.MovingVolumes, v.Name):
	case slices.Contains(n.SpareCopies, v.Name):
		row, _ := s.VolumeOfCopy(n.ID, v.Name, v.ID)
		if home := row.Home(); !v.Empty && home != nil && home.ID != v.ID && s.VolumeData(home.NodeID, v.Name).Lost {
			return new(wording.LastCopyProblem(n.Name, v))
		}
		return new(wording.SpareCopyProblem(n.Name, v))
	case v.Emptied:
		return new(wording.EmptiedProblem(new(s.VolumeData(n.ID, v.Name)), v.Empty))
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
