package volumebackup

import (
	"cmp"
	"context"
	"errors"
	"time"

	"cube/agent/server/core/loop"
	"cube/agent/server/core/replica"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/backoff"
)

const (
	// firstRehearsal is how long after its first base a database is rehearsed. It then has some log to replay.
	firstRehearsal = 5 * time.Minute
	// The wait after a rehearsal that hasn't passed doubles between these, because each may download the whole backup.
	minRehearsalRetry, maxRehearsalRetry = 15 * time.Minute, 24 * time.Hour
	// scheduledTimeout is long, because nobody waits for the result, and a slow replay is no failure.
	scheduledTimeout = 6 * time.Hour
)

// obstacle is an error that keeps a scheduled rehearsal from saying anything about the backup.
type obstacle api.RehearsalObstacle

func (o obstacle) Error() string { return "obstacle: " + string(o) }

// nextRehearsal returns when a volume is due, given when its first base was complete.
func nextRehearsal(r api.Rehearsals, every time.Duration, firstBase time.Time) time.Time {
	switch {
	case r.Attempts > 0:
		delay := backoff.Delay(minRehearsalRetry, maxRehearsalRetry, r.Attempts-1)
		return api.Latest(r.Failed.Time, r.Undecided.Time).Add(min(delay, every))
	case r.Passed.Outcome == "":
		return firstBase.Add(min(firstRehearsal, every))
	}
	return r.Passed.Time.Add(every)
}

// rehearsalDue returns when a volume should be rehearsed, or the zero time if it shouldn't or has no base.
func rehearsalDue(state *fsm.Snapshot, v fsm.BackedUpVolume) time.Time {
	every := state.RehearsalInterval(v)
	if every == 0 || v.Undecided().Any() {
		return time.Time{}
	}
	for _, store := range v.Stores {
		if store.Bases.Latest && store.Damage == "" {
			return nextRehearsal(v.Rehearsals, every, store.Bases.Since)
		}
	}
	return time.Time{}
}

// rehearseWhenDue rehearses the continuous backups, one at a time, until ctx is done.
func (s *Service) rehearseWhenDue(ctx context.Context) error {
	l := s.replica.LoopState("rehearsal")
	ctx = api.WithPermissions(ctx, &api.Permissions{Owner: true})
	return loop.Run(ctx, l.Now, func(now time.Time) (loop.Wakeup, error) {
		next := loop.Wakeup{Changes: [4]<-chan struct{}{l.Watch(fsm.TableVolumes), l.Watch(fsm.TableJobs)},
			Pause: passInterval}
		state := l.Machine.Snapshot()
		var first fsm.BackedUpVolume
		for _, v := range state.BackedUpVolumes() {
			if v.Rehearsals.Undecided.Outcome == api.RehearsalRunning { // An earlier leader has started it.
				_ = s.recordScheduled(v,
					api.RehearsalRecord{Outcome: api.RehearsalInterrupted, Obstacle: api.ObstacleCluster})
				return next, nil
			}
			due := rehearsalDue(state, v)
			if !due.IsZero() && (next.At.IsZero() || due.Before(next.At)) {
				first, next.At = v, due
			}
		}
		if next.At.IsZero() || now.Before(next.At) {
			return next, nil
		}
		if !state.Held() {
			s.rehearseScheduled(ctx, first)
		}
		next.At = l.Now().Add(time.Minute) // The end of a hold, or a record that was refused, wakes nobody.
		return next, nil
	})
}

// recordScheduled stores a record. If that fails, the loop finds the rehearsal due or interrupted again.
func (s *Service) recordScheduled(v fsm.BackedUpVolume, r api.RehearsalRecord) error {
	r.Time = s.replica.Time()
	r.Scheduled = true
	_, err := s.replica.Apply(&fsm.RecordRehearsal{Lineages: map[string]string{v.Volume: v.Lineage}, Result: r},
		replica.LoopOrigin("rehearsal"))
	return err
}

// rehearseScheduled rehearses a volume's latest backup if there is room, and records what came of it.
func (s *Service) rehearseScheduled(ctx context.Context, v fsm.BackedUpVolume) {
	ctx, stores, end, err := s.begin(ctx)
	if err != nil {
		_ = s.recordScheduled(v, api.RehearsalRecord{Outcome: api.RehearsalSkipped, Obstacle: api.ObstacleStore})
		return
	}
	defer end()
	r := &rehearsal{Service: s, request: api.RehearsalRequest{Timeout: scheduledTimeout}, lineage: v.Lineage}
	r.request.Backup = "latest"
	r.order.Scheduled = true
	r.result.Scheduled = true

	record := api.RehearsalRecord{Outcome: api.RehearsalSkipped}
	err = r.planScheduled(ctx, stores, v)
	if err == nil {
		// If the rehearsal ends this leadership, the next leader must not start it again at once.
		if err := s.recordScheduled(v, api.RehearsalRecord{Outcome: api.RehearsalRunning}); err != nil {
			return
		}
		record.Outcome = api.RehearsalInterrupted
		err = r.runWhileRoom(ctx, v)
	}
	if err == nil || ctx.Err() != nil {
		return
	}
	s.logger.Info("a scheduled rehearsal did not finish", "volume", v.Volume, "error", err)
	if o, ok := errors.AsType[obstacle](err); ok {
		record.Obstacle = api.RehearsalObstacle(o)
	} else if _, ok := errors.AsType[notPassed](err); ok {
		record = api.RehearsalRecord{Outcome: api.RehearsalFailed, Failure: err.Error()}
	} else {
		record.Obstacle = api.ObstacleCluster
	}
	_ = s.recordScheduled(v, record)
}

// planScheduled finds the backups, and a node that has room for them.
func (r *rehearsal) planScheduled(ctx context.Context, stores []store, v fsm.BackedUpVolume) error {
	state := r.replica.Snapshot()
	if mustMakeWay(state, v) {
		return obstacle(api.ObstacleWork)
	}
	if d := state.VolumeData(v.NodeID, v.Volume); d.Several {
		r.request.Instance = d.Instance
	}
	name := api.NamespaceOf(v.Writer.Job) + ":" + v.Volume
	err := r.plan(ctx, stores, name)
	if len(r.backups) > 0 && (!r.backups[0].isBase() || !r.backups[0].isPastOf(v)) {
		return obstacle(api.ObstacleNoBase)
	}
	var size int64
	if err == nil {
		size, err = r.restoredSize(ctx)
	}
	if api.CodeOf(err) == api.CodeNotSupported {
		return obstacle(api.ObstacleUnsupported)
	}
	if err != nil { // A recovery wouldn't find its backup or its log either.
		return cmp.Or[error](r.checkStores(ctx, name), notPassed{err})
	}
	r.order.NodeID, err = r.nodeWithRoom(ctx, v.NodeID, size)
	return err
}

// checkStores fails if a store doesn't answer. That is a problem of its own, and no fault of the backups in it.
func (r *rehearsal) checkStores(ctx context.Context, name string) error {
	ctx, stores, end, err := r.begin(ctx)
	if err != nil {
		return obstacle(api.ObstacleStore)
	}
	defer end()
	if f, _ := r.find(ctx, stores, name, ""); f.storeError() != nil { // Other errors are about the backups.
		return obstacle(api.ObstacleStore)
	}
	return nil
}
