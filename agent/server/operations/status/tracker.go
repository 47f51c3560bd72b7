package status

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"cube/agent/server/core/loop"
	"cube/agent/server/core/replica"
	"cube/agent/server/operations/notify"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/signal"
	"cube/internal/model"
)

const (
	// passInterval is how often the tracker looks for the problems that appear without a change to the state.
	passInterval = 5 * time.Second
	// changePause lets the scheduler react to a change first, so that a message already has the consequences.
	changePause = 250 * time.Millisecond
	// settleTime is how long a problem must stay away to count as ended.
	settleTime = 15 * time.Second
	// takeoverTime is how long a new leader gets to find a problem again. Some only show in the leader's own work.
	takeoverTime = 2 * time.Minute
	// storeAfter keeps problems that pass at once out of the Raft log.
	storeAfter = 10 * time.Second
	// maxStored limits the size of one log entry. The next pass stores the rest.
	maxStored = 2000

	// In a large cluster, the time between two passes is a multiple of their cost: 2% of a core while the state
	// changes, and 0.1% while it doesn't and all is well.
	busyRest, maxBusyRest = 50, 15 * time.Second
	idleRest, maxIdleRest = 1000, time.Minute
)

// tracker follows the problems during one leadership. It remembers when each began, and has them announced.
type tracker struct {
	loop.State
	service    *Service
	leadership *replica.Leadership
	checks     *routineChecks
	servers    atomic.Pointer[api.ClusterStatus] // the latest result of addServers; never nil
	list       atomic.Pointer[[]api.Problem]     // the result of the latest pass; nil before the first
	wake       signal.Broadcast                  // notified while a voter is unhealthy

	mu   sync.Mutex
	open map[string]*openProblem // by ID; guarded by mu, but run is the only writer, and may read without it
}

type openProblem struct {
	model.ProblemRecord
	ends  time.Time // zero while the problem is in the list
	cause string    // as in api.Problem; empty if an earlier leader found it
}

// isOutOfSight reports whether the problem is on a machine that is down, and may well return with it.
func (p *openProblem) isOutOfSight(s *fsm.Snapshot) bool {
	if n := s.Node(p.NodeID); n == nil || n.Status != api.NodeDown {
		return false
	}
	if p.Kind == api.KindBackupGap { // It ends by the clock.
		return false
	}
	if p.Object == api.ProblemVolume { // The problem is over if the volume is no longer in use on that node.
		inUse := func(b api.VolumeBinding) bool { return !b.Use.Unused }
		return p.Kind == api.KindSpareCopy || slices.ContainsFunc(s.VolumeBindingsOn(p.NodeID, p.Name), inUse)
	}
	return p.Object == api.ProblemNode
}

// Lead tracks the problems, and runs the doctor's checks.
func (s *Service) Lead(l *replica.Leadership) {
	t := &tracker{State: s.replica.LoopState("problems"), service: s, leadership: l, open: map[string]*openProblem{}}
	t.checks = &routineChecks{service: s, servers: t.servers.Load}
	t.servers.Store(&api.ClusterStatus{Leader: s.replica.Name()})
	for _, r := range s.replica.Snapshot().ProblemRecords() {
		if t.open[r.ID] == nil && !r.Ended { // The record without a receiver comes first.
			t.open[r.ID] = &openProblem{ProblemRecord: *r, ends: t.Now().Add(takeoverTime)}
		}
	}
	s.tracker.Set(l, t)
	for _, run := range []func(context.Context) error{t.run, t.watchServers, t.checks.run} {
		l.Go(func(ctx context.Context) error { return run(api.WithPermissions(ctx, &api.Permissions{Owner: true})) })
	}
}

// watchServers is a loop of its own, because a dead server would delay each pass.
func (t *tracker) watchServers(ctx context.Context) error {
	for {
		c := &api.ClusterStatus{Index: t.Machine.Snapshot().Index()}
		t.service.addServers(ctx, c)
		if c.Leader != "" { // Otherwise, this leadership is ending.
			t.servers.Store(c)
		}
		if c.Healthy < c.Voters {
			t.wake.Notify()
		}
		if !signal.Pause(ctx, passInterval) {
			return nil
		}
	}
}

func (t *tracker) run(ctx context.Context) error {
	return loop.Run(ctx, t.Now, func(now time.Time) (loop.Wakeup, error) {
		next := loop.Wakeup{Changes: [4]<-chan struct{}{t.Watch(fsm.TableAny), t.wake.Wait()},
			At: now.Add(passInterval), Pause: changePause}
		snapshot := t.Machine.Snapshot()
		cost, err := t.pass(ctx, snapshot, now)
		if err != nil && ctx.Err() == nil { // Only log the error. Returning it would restart the leader's other loops.
			t.Logger.Debug("failed to record problems, retrying", "error", err)
		}
		if isLarge(snapshot) {
			if len(t.open) == 0 {
				next.At = next.At.Add(min(idleRest*cost, maxIdleRest))
			}
			signal.Pause(ctx, min(busyRest*cost, maxBusyRest))
		}
		return next, nil
	})
}

// pass returns how long it took to find the problems.
func (t *tracker) pass(ctx context.Context, snapshot *fsm.Snapshot, now time.Time) (time.Duration, error) {
	s, servers, start := t.service, t.servers.Load(), time.Now()
	ofJobs, err := s.jobProblems(ctx, snapshot, false)
	if err != nil {
		return 0, err
	}
	collect := func(ctx context.Context) []api.Problem {
		return s.collect(ctx, snapshot, servers, slices.Concat(ofJobs, t.checks.findings(ctx)))
	}
	found := collect(ctx)
	change := t.update(snapshot, found, now)
	all := s.arrange(ctx, snapshot, found)
	t.list.Store(&all)
	cost := time.Since(start)

	err = s.cfg.Announce(t.leadership, notify.Problems{
		For: func(reader *api.Permissions) []api.Problem {
			if reader.Owner || len(all) == 0 {
				return all
			}
			ctx, start := api.WithPermissions(ctx, reader), time.Now()
			defer func() { cost += time.Since(start) }()
			return s.arrange(ctx, snapshot, collect(ctx))
		},
		Lasts:         func(id string) bool { return !t.since(id).IsZero() },
		PlannedOutage: s.expectsOutage(snapshot, servers, now)})
	if err != nil || len(change.Put)+len(change.Delete) == 0 {
		return cost, err
	}
	return cost, t.Apply(change)
}

// update tracks the problems that exist now. It returns the command that brings the stored records up to date.
func (t *tracker) update(snapshot *fsm.Snapshot, found []api.Problem, now time.Time) *fsm.RecordProblems {
	t.mu.Lock()
	defer t.mu.Unlock()
	change, present := &fsm.RecordProblems{}, map[string]bool{}
	for _, p := range found {
		present[p.ID] = true
		p.Since = now.UTC()
		if known := t.open[p.ID]; known != nil && !known.beginsAnew(snapshot, &p) {
			p.Since = known.Since
		}
		t.open[p.ID] = &openProblem{ProblemRecord: model.RecordOf(&p), cause: p.Cause}
		stored := snapshot.ProblemRecord("", p.ID)
		isStored := stored != nil && stored.Since.Equal(p.Since)
		needsRecord := !isStored && now.Sub(p.Since) >= storeAfter
		if needsRecord && len(change.Put) < maxStored {
			change.Put = append(change.Put, model.RecordOf(&p))
		}
	}
	for id, p := range t.open {
		if present[id] {
			continue
		}
		switch {
		case p.isOutOfSight(snapshot):
			p.ends = now.Add(takeoverTime)
		case p.ends.IsZero():
			p.ends = now.Add(settleTime)
		case !now.Before(p.ends):
			delete(t.open, id)
		}
	}
	for _, r := range snapshot.ProblemRecords() {
		obsolete := r.Receiver == "" && t.open[r.ID] == nil
		if obsolete && len(change.Delete) < maxStored {
			change.Delete = append(change.Delete, r.ID)
		}
	}
	return change
}

// beginsAnew reports whether a machine is down again after the reboot during which its problem began, or whether a
// later run has failed in another way.
func (p *openProblem) beginsAnew(s *fsm.Snapshot, next *api.Problem) bool {
	if next.Kind == api.KindNodeDown {
		return p.Since.Before(s.Node(next.NodeID).RebootedAt)
	}
	return next.Name != p.Name && p.cause != "" && next.Cause != "" && next.Cause != p.cause
}

// since returns when a problem began, or the zero time if it isn't open.
func (t *tracker) since(id string) time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p := t.open[id]; p != nil {
		return p.Since
	}
	return time.Time{}
}
