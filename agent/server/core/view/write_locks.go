package view

import (
	"slices"

	"cube/api"
	"cube/api/wording"
	"cube/fsm"
)

// WriteLockProblems returns a problem for each job that waits for its writer on a node that is down or removed.
func WriteLockProblems(p *api.Permissions, s *fsm.Snapshot) (out []api.Problem) {
	for _, l := range s.WriteLocks() {
		j, n := s.Job(l.Job), s.Node(l.NodeID)
		if j == nil || j.Stopped || !p.Sees(j.Name) {
			continue
		}
		waits := func(t *api.Task) bool { return t.Count > 0 && slices.Contains(t.LockedDirectories(), l.Directory) }
		nodeGone := n == nil || n.Status == api.NodeDown
		if nodeGone && slices.ContainsFunc(j.Tasks, waits) {
			out = append(out, wording.UnreachableWriterProblem(&l, s.LostNode(l.NodeID)))
		}
	}
	return out
}
