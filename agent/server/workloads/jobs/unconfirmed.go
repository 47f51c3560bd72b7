package jobs

import (
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/model"
)

// absentNodes returns a function that reports whether the leader has no connection to a node.
func (s *Service) absentNodes() func(id string) bool {
	l, err := s.replica.CurrentLeadership()
	if err != nil { // A stale read comes with its own warning.
		return func(string) bool { return false }
	}
	directory, now := s.dispatcher.Directory(l), time.Now()
	return func(id string) bool { return !directory.Contact(id, now).Connected }
}

func countsAsRunning(row *model.AllocationRow) bool {
	return row.Wanted() && row.Phase == api.PhaseRunning && !row.Disconnected
}

// unconfirmed returns a job's api.JobSummary.Unconfirmed.
func (s *Service) unconfirmed(snapshot *fsm.Snapshot, job string) (n int) {
	absent := s.absentNodes()
	for row := range snapshot.JobRows(job) {
		if countsAsRunning(&row) && absent(row.Node) {
			n++
		}
	}
	return n
}

// allUnconfirmed is like unconfirmed for a list, which can't afford to read every instance.
func (s *Service) allUnconfirmed(snapshot *fsm.Snapshot) map[string]int {
	l, err := s.replica.CurrentLeadership()
	if err != nil {
		return nil
	}
	byJob := map[string]int{}
	for _, node := range s.dispatcher.Directory(l).Absent(snapshot, time.Now()) {
		for row := range snapshot.NodeRows(node) {
			if countsAsRunning(&row) {
				byJob[row.Job]++
			}
		}
	}
	return byJob
}
