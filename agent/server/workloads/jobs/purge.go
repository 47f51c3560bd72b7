package jobs

import (
	"context"
	"slices"

	"cube/agent/server/core/replica"
	"cube/agent/server/core/view"
	"cube/api"
	"cube/fsm"
)

// purgeBatchSize is the maximum number of allocations deleted per log entry.
const purgeBatchSize = 900

// PurgeJob implements api.Jobs. It stops the job's runs and deletes its allocations first, using multiple log entries
// if necessary. An interrupted purge can safely be retried.
func (s *Service) PurgeJob(_ context.Context, name string, w api.WriteMeta) error {
	if err := s.replica.CheckWrite(w); err != nil {
		return err
	}
	snapshot := s.replica.Snapshot()
	job := snapshot.Job(name)
	switch {
	case job == nil:
		return view.JobNotFound(snapshot, name)
	case !job.Stopped:
		return api.Errorf(api.CodeConflict, "job %.80q must be stopped before it can be purged", name)
	}
	if err := s.stopRuns(snapshot, name, w); err != nil {
		return err
	}
	ended := []api.ID{}
	for row := range snapshot.JobAllRows(name) {
		if row.Live() {
			return api.Errorf(api.CodeConflict, "job %.80q is still stopping: %s has not exited yet", name,
				api.InstanceName(name, row.Task, row.Slot))
		}
		ended = append(ended, row.ID)
	}
	for len(ended) > purgeBatchSize {
		command := &fsm.Reap{Allocations: ended[:purgeBatchSize]}
		if _, err := s.replica.Apply(command, replica.Origin{Who: w.Who}); err != nil {
			return err
		}
		ended = ended[purgeBatchSize:]
	}
	command := &fsm.Reap{Allocations: ended, Jobs: []string{name}}
	if _, err := s.replica.Apply(command, replica.UserOrigin(w)); err != nil {
		return err
	}
	if s.replica.Snapshot().Job(name) != nil {
		return api.Errorf(api.CodeConflict, "job %.80q may still have instances on nodes that are down. Try again once those nodes reconnect, or first recover from their loss: see 'cube status'", name)
	}
	// The state machine skips child jobs that are still stopping. The retention loop deletes those later.
	children := append(snapshot.Launches().Children(name), snapshot.Launches().OneOffs(name)...)
	for runs := range slices.Chunk(children, purgeBatchSize) {
		if _, err := s.replica.Apply(&fsm.Reap{Jobs: runs}, replica.Origin{Who: w.Who}); err != nil {
			return err
		}
	}
	return nil
}

// stopRuns stops the unfinished jobs that parent has launched.
func (s *Service) stopRuns(snapshot *fsm.Snapshot, parent string, w api.WriteMeta) error {
	for _, name := range append(snapshot.Launches().Children(parent), snapshot.Launches().OneOffs(parent)...) {
		if run := snapshot.Summary(name); run.Stopped || run.Finished() {
			continue
		}
		// The run may have finished and been deleted in the meantime.
		_, err := s.replica.Apply(&fsm.StopJob{Name: name}, replica.Origin{Who: w.Who})
		if err != nil && api.CodeOf(err) != api.CodeNotFound {
			return err
		}
	}
	return nil
}
