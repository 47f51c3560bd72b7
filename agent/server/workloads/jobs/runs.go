package jobs

import (
	"cmp"
	"context"

	"cube/agent/server/core/replica"
	"cube/agent/server/core/view"
	"cube/api"
	"cube/fsm"
)

// JobRuns implements api.Runs.
func (s *Service) JobRuns(ctx context.Context, name string, q api.Query) ([]api.Run, api.ReadMeta, error) {
	return replica.Read(ctx, s.replica, q, replica.Lookup[[]api.Run]{
		Keys: launcherKeys(name, view.AnyJobKeys()...),
		Get: func(snapshot *fsm.Snapshot) (runs []api.Run, _ error) {
			names := snapshot.Launches().Children(name)
			q.Limit = cmp.Or(q.Limit, len(names))
			for _, run := range view.PageOf(names, q) {
				runs = append(runs, view.Run(snapshot, snapshot.Job(run)))
			}
			return runs, nil
		},
	})
}

// JobResults implements api.Runs.
func (s *Service) JobResults(ctx context.Context, name string, q api.Query) ([]api.Run, api.ReadMeta, error) {
	key, seen := fsm.WatchKey{Table: fsm.TableResults, Key: name}, q.Index
	runs, meta, err := replica.Read(ctx, s.replica, q, replica.Lookup[[]api.Run]{
		Keys: launcherKeys(name, key),
		Get: func(snapshot *fsm.Snapshot) ([]api.Run, error) {
			j := snapshot.Job(name)
			missedResults := j != nil && q.Index < j.DeletedResults
			if q.Index != 0 && missedResults {
				return nil, api.Errorf(api.CodeTooOld, "job %q has deleted results that you have not read. Read the rest without an index, and raise keep in its parameterized block", name)
			}
			seen = max(seen, snapshot.TableIndex(key))
			runs := []api.Run{}
			for run := range snapshot.Launches().FinishedAfter(name, q.Index) {
				runs = append(runs, view.Run(snapshot, snapshot.Job(run)))
			}
			return runs, nil
		},
	})
	meta.Index = max(meta.Index, seen) // The next call must not repeat what finished during this one.
	return runs, meta, err
}

// launcherKeys is like replica.StaticKeys, but also applies checkLauncher.
func launcherKeys(name string, keys ...fsm.WatchKey) func(*fsm.Snapshot) ([]fsm.WatchKey, error) {
	return func(snapshot *fsm.Snapshot) ([]fsm.WatchKey, error) { return keys, checkLauncher(snapshot, name) }
}

func checkLauncher(snapshot *fsm.Snapshot, name string) error {
	j := snapshot.Job(name)
	switch {
	case j == nil:
		return view.JobNotFound(snapshot, name)
	case !j.Launches():
		return api.Errorf(api.CodeInvalid, "job %q has no runs, because it is neither parameterized nor periodic. For its instances, run 'cube task status %[1]s'", name)
	}
	return nil
}
