package volumebackup

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"cube/agent/server/core/loop"
	"cube/agent/server/core/replica"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/backoff"
	"cube/internal/lib/signal"
	"cube/scheduler"
)

const (
	// firstRehearsal is how long after its first base a database is rehearsed. It then has some log to replay.
	firstRehearsal = 5 * time.Minute
	// The wait after a rehearsal that hasn't passed doubles between these, because each may download the whole backup.
	minRehearsalRetry, maxRehearsalRetry = 15 * time.Minute, 24 * time.Hour
	// scheduledTimeout is long, because nobody waits for the result, and a slow replay is no failure.
	scheduledTimeout = 6 * time.Hour

	// maxDiskPercent is how full a rehearsal may make its node's disk.
	maxDiskPercent = 80
	// A rehearsal leaves a tenth of its node's memory free, or maxSpareMiB if that is less.
	maxSpareMiB = 1024
	// roomInterval is how often a rehearsal's node is measured. Nodes measure no more often than this.
	roomInterval = time.Second
	// roomTimeout ends a rehearsal whose node is too busy to answer.
	roomTimeout = 10 * time.Second
	// maxAsked is how many of the nodes with the most free memory are asked for room.
	maxAsked = 8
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
				s.recordScheduled(v,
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

// recordScheduled reports whether it has stored the record.
func (s *Service) recordScheduled(v fsm.BackedUpVolume, r api.RehearsalRecord) bool {
	r.Time = s.replica.Time()
	r.Scheduled = true
	_, err := s.replica.Apply(&fsm.RecordRehearsal{Lineages: map[string]string{v.Volume: v.Lineage}, Result: r},
		replica.LoopOrigin("rehearsal"))
	return err == nil
}

// rehearseScheduled rehearses a volume's latest backup if there is room, and records what came of it.
func (s *Service) rehearseScheduled(ctx context.Context, v fsm.BackedUpVolume) {
	ctx, stores, end, err := s.begin(ctx)
	if err != nil {
		s.recordScheduled(v, api.RehearsalRecord{Outcome: api.RehearsalSkipped, Obstacle: api.ObstacleStore})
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
		if !s.recordScheduled(v, api.RehearsalRecord{Outcome: api.RehearsalRunning}) {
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
	s.recordScheduled(v, record)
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
	if len(r.backups) > 0 && (r.backups[0].Log == nil || !r.backups[0].isPastOf(v)) {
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

// restoredSize returns how many bytes the backups and their logs take on a node.
func (r *rehearsal) restoredSize(ctx context.Context) (size int64, _ error) {
	for _, m := range r.backups {
		log, err := m.openLog(ctx)
		if err != nil {
			return 0, err
		}
		size += m.Size
		if log != nil {
			size += int64(log.End - log.Start)
		}
	}
	return size, nil
}

// mustMakeWay reports whether real work needs the leader's bandwidth, or the place of a rehearsal in a quota. It also
// reports whether the job no longer asks for rehearsals.
func mustMakeWay(state *fsm.Snapshot, v fsm.BackedUpVolume) bool {
	if state.RehearsalInterval(v) == 0 {
		return true
	}
	copying := slices.ContainsFunc(state.VolumeMoves(), (*api.VolumeMove).Cancelable)
	if copying || state.VolumeData(v.NodeID, v.Volume).Lost {
		return true
	}
	namespace := api.RootNamespaceOf(v.Writer.Job)
	if quota := state.Quota(namespace); !quota.Limited() {
		return false
	}
	return slices.ContainsFunc(state.Waiting(api.EvalBlocked, math.MaxInt), func(e *api.Evaluation) bool {
		return api.RootNamespaceOf(e.Job) == namespace && state.Job(e.Job).Rehearsal() == nil
	})
}

// nodeWithRoom returns the ID of a node for a copy of the given size in bytes. It only takes the volume's own node if
// no other may run the task.
func (r *rehearsal) nodeWithRoom(ctx context.Context, home string, size int64) (string, error) {
	l, err := r.replica.CurrentLeadership()
	if err != nil {
		return "", err
	}
	state := r.replica.Snapshot()
	j := state.JobVersion(r.parent, r.order.Version)
	if j == nil {
		return "", obstacle(api.ObstacleWork)
	}
	t := j.Task(r.order.Task)
	allows := scheduler.Allows(j, t)
	nodes := slices.DeleteFunc(state.FindNodes(""), func(n *api.Node) bool {
		usable := n.Ready() && r.dispatcher.Reaches(n) && hasRestic(n) && allows(n)
		return !usable || (n.ID != home && j.NeedsLocalImage(t))
	})
	if len(nodes) > 1 {
		nodes = slices.DeleteFunc(nodes, func(n *api.Node) bool { return n.ID == home })
	}
	loads := r.dispatcher.Directory(l).Loads(time.Now())
	free := func(n *api.Node) int64 { return loads[n.ID].MemoryTotal - loads[n.ID].Memory }
	slices.SortStableFunc(nodes, func(a, b *api.Node) int { return cmp.Compare(free(b), free(a)) })

	var refusal error
	for _, n := range nodes[:min(len(nodes), maxAsked)] {
		err := r.checkRoom(ctx, n.ID, t.Resources.Memory, size>>20+1)
		if err == nil {
			return n.ID, nil
		}
		refusal = cmp.Or(refusal, err)
	}
	return "", cmp.Or[error](refusal, obstacle(api.ObstacleNoNode))
}

// checkRoom measures a node, and fails unless it can spare the given memory and disk space, in MiB.
func (r *rehearsal) checkRoom(ctx context.Context, node string, memory, disk int64) error {
	worker, err := r.dispatcher.WorkerOf(node)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, roomTimeout)
	defer cancel()
	load, err := worker.Stats(ctx)
	switch {
	case err != nil:
		return err
	case load.MemoryTotal-load.Memory-memory < min(load.MemoryTotal/10, maxSpareMiB):
		return obstacle(api.ObstacleMemory)
	case 100*(load.Disk+disk) >= maxDiskPercent*load.DiskTotal:
		return obstacle(api.ObstacleDisk)
	}
	return nil
}

// runWhileRoom runs the rehearsal, and ends it as soon as its node runs short or other work needs its place.
func (r *rehearsal) runWhileRoom(ctx context.Context, v fsm.BackedUpVolume) error {
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watching.Go(func() {
		for signal.Pause(ctx, roomInterval) {
			state := r.replica.Snapshot()
			if n := state.Node(r.order.NodeID); mustMakeWay(state, v) || (n != nil && n.Drain != nil) {
				cancel(obstacle(api.ObstacleWork))
			} else if err := r.checkRoom(ctx, r.order.NodeID, 0, 0); err != nil {
				cancel(err)
			}
		}
	})
	if err := r.run(ctx, replica.LoopOrigin("rehearsal")); err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	return nil
}
