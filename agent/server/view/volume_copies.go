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
	case slices.Contains(n.ReplacedVolumes, v.Name), isStray(s, n, v):
		lost := func(b api.VolumeBinding) bool {
			return b.Volume == v.Name && b.Copy != v.ID && s.VolumeData(b.NodeID, b.Volume).Lost
		}
		if !v.Empty && slices.ContainsFunc(s.AllVolumeBindings(), lost) {
			return new(wording.LastCopyProblem(n.Name, v))
		}
		return new(wording.SpareCopyProblem(n.Name, v))
	case v.Emptied:
		return new(wording.EmptiedProblem(new(s.VolumeData(n.ID, v.Name)), v.Empty))
	}
	return nil
}

// isStray reports whether a volume has a job's data, although the job has another copy. That happens if a machine is
// cloned, or if the servers are restored from a snapshot that doesn't know the copy.
func isStray(s *fsm.Snapshot, n *api.Node, v *api.NodeVolume) bool {
	if v.Made == nil || v.Empty || api.IsEveryNodeVolume(v.Name) || len(s.VolumeBindingsOn(n.ID, v.Name)) > 0 {
		return false
	}
	return slices.ContainsFunc(s.AllVolumeBindings(), func(b api.VolumeBinding) bool {
		return b.Volume == v.Name && (api.HasOwnerInName(v.Name) || b.Copy == v.ID || len(v.Replaces) > 0)
	})
}

// FilterTrash returns the copies that the caller can see.
func FilterTrash(p *api.Permissions, all []api.TrashedCopy) (seen []api.TrashedCopy) {
	for _, t := range all {
		if p.SeesAll() || SeesAnyOf(p, t.Namespaces) {
			t.Namespaces = FilterNamespaces(p, t.Namespaces)
			seen = append(seen, t)
		}
	}
	return seen
}
