package fsm

import (
	"slices"

	"cube/api"
)

// ReleaseVolume deletes all bindings for the named volume on the given node.
type ReleaseVolume struct{ Node, Volume string }

func (c *ReleaseVolume) apply(s *state, _ string) Result {
	if n, ok := s.nodes.get(c.Node); ok {
		if slices.Contains(n.node.MovingVolumes, c.Volume) {
			return refused(s.index, volumeMoving(n.node, c.Volume))
		}
		// Refuse to release a volume while an instance is writing to it. Without the binding, the scheduler could move
		// that instance to a node whose volume holds different data.
		if hold := s.volumeUsers(n.handle)[c.Volume]; hold.Writers > 0 {
			return refused(s.index, api.Errorf(api.CodeConflict,
				"volume %s on node %s is in use by %s: stop the job first", c.Volume, n.node.Name, hold))
		}
	}
	var jobs []string
	for _, b := range s.volumes.on(c.Node, c.Volume) {
		s.volumes.remove(b)
		jobs = append(jobs, b.Job)
	}
	// Create new evaluations so that any resulting placements are attributed to the volume release. Blocked evaluations
	// would be retried anyway, but they would still report their original cause.
	for _, name := range slices.Compact(jobs) {
		if j := s.jobs.get(name); j != nil && !s.fullyStopped(j) && s.counters(j.handle).open != 0 {
			s.evaluate(j, api.CauseRelease, "", nil)
		}
	}
	s.touch(WatchKey{Table: TableVolumes})
	s.resourcesFreed()
	return s.done()
}
