package volumebackup

import (
	"context"
	"slices"
	"sync"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/fsm/backupstate"
	"cube/internal/model"
)

// This file backs up a volume because its files have changed. The leader asks the node, which costs the store nothing.

const (
	// watchVersion is the first FSM version whose rows have a backupstate.Watch.
	watchVersion = 2
	// minPace leaves a backup 15 seconds to have a change in the store within a minute.
	minPace = 45 * time.Second
	// A volume is paused for at most one part in pausedShare of the time, and uses one part in busyShare of a core.
	pausedShare = 500
	busyShare   = 20
	// maxWithoutBackup is when an unchanged volume is backed up anyway, in case its file times have hidden a write.
	maxWithoutBackup = 24 * time.Hour
	// checkInterval is how often such backups read all manifests, check the repository and delete what has expired.
	// Those in between only have their new data verified.
	checkInterval = time.Hour
	// lookTimeout is generous, because a node may have to read millions of inodes from its disk.
	lookTimeout = 10 * time.Minute
)

// paceAfter returns the value of backupstate.Watch.Pace, given a repository's backups. It goes by the cheaper of the
// last two, because the first one, a large upload or the daily one say little about the next.
func (v *source) paceAfter(backups []*manifest) time.Duration {
	if !v.watched {
		return 0
	}
	if len(backups) < 2 {
		return minPace
	}
	limit := v.policy.Every // It also keeps the products from overflowing.
	paused := max(0, min(backups[0].Paused, backups[1].Paused, limit))
	busy := max(0, min(backups[0].Busy, backups[1].Busy, limit))
	return min(max(minPace, paused*pausedShare, busy*busyShare), limit).Round(time.Second)
}

// lookDue reports whether it is time to ask the node about changes.
func lookDue(state *fsm.Snapshot, v *source, s backupstate.Store, now time.Time) bool {
	if v == nil || !v.watched || s.State() != backupstate.StateCurrent {
		return false
	}
	row, _ := state.BackedUpVolume(v.Ref)
	due := !now.Before(s.SafeUntil().Add(max(s.Watch.Pace, minPace)))
	return due && row.TakesBackups(s) && v.check(state) == nil && !v.empty(state)
}

// isUnchanged asks the node whether a store's latest backup has all of a volume.
func (s *Service) isUnchanged(ctx context.Context, v fsm.BackedUpVolume, status backupstate.Store) (bool, error) {
	worker, err := s.dispatcher.WorkerOf(v.NodeID)
	if err != nil || status.State() != backupstate.StateCurrent || status.Watch.Pace == 0 {
		return false, err
	}
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	done, err := worker.Volume(ctx,
		model.VolumeChange{Step: model.VolumeCompare, Name: v.Volume, Copy: v.Copy, Request: status.LastID})
	return err == nil && done.Unchanged, nil // A node that can't tell gets a backup, which reports any trouble.
}

// backUpChanges looks at a volume, and backs it up if it has changed. Like runDue, it doesn't return a backup's error.
func (s *Service) backUpChanges(ctx context.Context, v fsm.BackedUpVolume, from *source, to string) error {
	ctx, store, end, err := s.beginIn(ctx, to)
	if err != nil {
		return err
	}
	defer end()
	status, _ := v.Store(to)
	asked := s.replica.Time()
	unchanged, err := s.isUnchanged(ctx, v, status)
	if err != nil {
		return err
	}
	if unchanged {
		return s.withTurn(ctx, turnOf(v.Volume, v.Lineage), func() error {
			current, _ := s.replica.Snapshot().BackedUpVolume(v.Ref)
			r := s.newRun(current, store)
			if r.status.LastID != status.LastID {
				return nil
			}
			r.step(backupstate.FoundUnchanged{At: asked})
			return r.save(ctx)
		})
	}
	namespace := from.job.Namespace()
	volumes := append([]fsm.BackedUpVolume{v}, from.companions(s.replica.Snapshot(), to)...)
	return s.withRuns(ctx, volumes, namespace, store, func(runs []*run) error {
		if !lookDue(s.replica.Snapshot(), from, runs[0].status, s.replica.Time()) { // A companion has taken it along.
			return nil
		}
		return s.backUpChanged(ctx, runs, namespace)
	})
}

// backUpChanged backs up the first of the runs, and those of the others that have changed too.
func (s *Service) backUpChanged(ctx context.Context, runs []*run, namespace string) error {
	asked := s.replica.Time()
	resting := s.unchangedOf(ctx, runs[1:])
	changed := slices.DeleteFunc(slices.Clone(runs), func(r *run) bool { return slices.Contains(resting, r) })
	// A volume that was unchanged before the pause and after it has sat it out, and its latest backup counts for it.
	rested := sync.OnceValue(func() map[string]string {
		moments := map[string]string{}
		for _, r := range s.unchangedOf(ctx, resting) {
			moments[r.volume.Volume] = r.status.Moment
		}
		return moments
	})
	for _, r := range changed {
		r.excusable, r.thinned, r.resting = true, true, rested
		s.recallListing(r)
	}
	if err := changed[0].prepare(ctx, namespace); err != nil {
		return err
	}
	if !changed[0].status.State().TakesBackups() { // The store has shown a rollback.
		return nil
	}
	m, _ := s.backUpTogether(ctx, changed, namespace, func(api.VolumeBackupProgress) {}) // The rows have the errors.
	for _, r := range changed {
		s.lastListed.Store(r.key(), listed{r.store.leadership, r.backups})
	}
	for _, r := range resting {
		if m != nil && m.Unchanged[r.volume.Volume] != "" {
			r.step(backupstate.FoundUnchanged{At: asked, Moment: m.Moment})
		}
	}
	return nil
}

func (s *Service) unchangedOf(ctx context.Context, runs []*run) []*run {
	return slices.DeleteFunc(slices.Clone(runs), func(r *run) bool {
		unchanged, _ := s.isUnchanged(ctx, r.volume, r.status)
		return !unchanged
	})
}

// listed is what a run knew about the backups of its volume.
type listed struct {
	leadership context.Context
	backups    []*manifest
}

func (r *run) key() workKey { return workKey{r.volume.Ref, r.volume.Restore, r.store.to} }

// recallListing makes the run quick, if it follows one of this leader's own and the repository was checked lately.
func (s *Service) recallListing(r *run) {
	found, _ := s.lastListed.LoadAndDelete(r.key())
	last, _ := found.(listed)
	own := where(last.backups, repository{r.store, r.status.Repository}.holds)
	follows := last.leadership == r.store.leadership && len(own) > 0 && own[0].ID == r.status.LastID
	checked := func(m *manifest) bool { return !m.Unchecked && r.now().Sub(m.Time).Abs() < checkInterval }
	if follows && r.status.State() == backupstate.StateCurrent && slices.ContainsFunc(own, checked) {
		r.quick = true
		r.backups = last.backups
	}
}
