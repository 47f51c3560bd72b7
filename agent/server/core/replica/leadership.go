package replica

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
	"golang.org/x/sync/errgroup"

	"cube/agent/server/core/loop"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/signal"
)

// Leadership is one period in which this server leads. It begins once a newly elected server has caught up with the
// log. Whatever the subsystems have attached to it is discarded when it ends.
type Leadership struct {
	ctx     context.Context
	restart func()

	// These are only written by Leader.Lead, before any other goroutine knows the leadership.
	loops  []func(context.Context) error
	locals map[any]any
}

// Context returns a context that is canceled when the leadership ends.
func (l *Leadership) Context() context.Context { return l.ctx }

// Bind returns a copy of ctx that also ends with the leadership. Its cause is then NotLeader.
func (l *Leadership) Bind(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(l.ctx, func() { cancel(NotLeader()) })
	return ctx, func() {
		stop()
		cancel(nil)
	}
}

// Restart ends this leadership and begins a new one, without an election.
func (l *Leadership) Restart() { l.restart() }

// Go adds a loop. All loops start once Leader.Lead has returned, and only that method may add them. A loop must return
// when its context is done. If it fails, the leadership restarts.
func (l *Leadership) Go(run func(context.Context) error) { l.loops = append(l.loops, run) }

// LeaderLocal is a variable that has a separate value in each leadership. A subsystem keeps its leader state in one,
// so that a slow request of an earlier leadership can't touch the current state. It must not be copied.
type LeaderLocal[T any] struct {
	_ byte // gives each variable an address of its own
}

// Set stores the value for l. It may only be called during Leader.Lead.
func (v *LeaderLocal[T]) Set(l *Leadership, value T) { l.locals[v] = value }

// Get returns the value that was set for l. It is safe for concurrent use.
func (v *LeaderLocal[T]) Get(l *Leadership) T { return l.locals[v].(T) }

// Leader does a leader's work. If a method fails, the replica begins again after LeadRetry.
type Leader interface {
	// Initialize makes the writes that must precede all others. The entries of earlier leaders have been applied.
	Initialize(ctx context.Context) error
	// Lead attaches state and loops to a leadership before it takes requests.
	Lead(l *Leadership) error
}

// Leadership returns the current leadership, or nil if this server isn't the leader.
func (r *Replica) Leadership() *Leadership { return r.leadership.Load() }

// LeadRetry is the delay before a leader restarts its loops after one of them has failed.
const LeadRetry = 250 * time.Millisecond

// CurrentLeadership returns the leader's state, or a CodeNotLeader error if this server isn't the leader.
func (r *Replica) CurrentLeadership() (*Leadership, error) {
	if l := r.leadership.Load(); l != nil {
		return l, nil
	}
	return nil, NotLeader()
}

// ServeLeadership starts the leader loops when this server gains leadership and stops them when it steps down. It waits
// for the previous term's goroutines to exit before starting new ones, and returns when ctx is done.
func (r *Replica) ServeLeadership(ctx context.Context, leader Leader) error {
	isLeader := false
	for {
		for !isLeader {
			select {
			case isLeader = <-r.node.Leadership():
			case <-ctx.Done():
				return nil
			}
		}
		term, cancel := context.WithCancel(ctx)
		done := make(chan struct{})
		go func() {
			defer close(done)
			r.leaderRetryLoop(term, leader)
		}()
		select {
		case isLeader = <-r.node.Leadership():
		case <-ctx.Done():
		}
		cancel()
		<-done
		if ctx.Err() != nil {
			return nil
		}
	}
}

// leaderRetryLoop runs the leader loops until ctx is done, restarting all of them if one fails.
func (r *Replica) leaderRetryLoop(ctx context.Context, leader Leader) {
	for ctx.Err() == nil {
		err := r.lead(ctx, leader)
		if err == nil || ctx.Err() != nil {
			continue
		}
		if LostLeadership(err) {
			r.logger.Debug("leadership ended", "error", err)
		} else {
			r.logger.Error("leader loop failed, restarting all leader loops", "error", err, "after", LeadRetry)
		}
		signal.Pause(ctx, LeadRetry)
	}
}

// lead runs the leader loops until ctx is done or a loop fails. It first applies all entries committed by previous
// leaders so that reads can't miss acknowledged writes.
func (r *Replica) lead(ctx context.Context, leader Leader) error {
	if err := r.node.Barrier(0).Error(); err != nil {
		return fmt.Errorf("failed to apply all committed log entries: %w", err)
	}
	if err := leader.Initialize(ctx); err != nil {
		return err
	}
	ctx, restart := context.WithCancel(ctx)
	defer restart()
	g, ctx := errgroup.WithContext(ctx)
	l := &Leadership{ctx: ctx, restart: restart, locals: map[any]any{}}
	if err := leader.Lead(l); err != nil {
		return err
	}
	r.leadership.Store(l) // Some loops verify the leadership, so it must be set first.
	for _, run := range l.loops {
		g.Go(func() error { return run(ctx) })
	}
	r.leader.changed.Notify()
	r.logger.Info("this server is the leader", "cluster", r.ClusterID(), "index", r.Snapshot().Index())
	<-ctx.Done()
	r.leadership.Store(nil)
	r.leader.changed.Notify()
	r.logger.Info("this server is no longer the leader")
	return g.Wait()
}

// LoopState gives a loop access to the replicated state. The log entries it writes are attributed to the given name.
func (r *Replica) LoopState(name string) loop.State {
	return loop.State{
		Machine: r.machine,
		Now:     r.Time,
		Apply: func(b fsm.Body) error {
			_, err := r.Apply(b, LoopOrigin(name))
			if losses := api.LossesOf(err); len(losses) > 0 { // A loop can't consent, so its step is just rejected.
				return &api.Error{Code: api.CodeConflict, Message: losses[0].Message, Losses: losses}
			}
			return err
		},
		Logger: r.logger.Named(name),
	}
}

// transferTimeout is the timeout for transferring leadership during shutdown. If the transfer fails, the remaining
// servers hold a normal election.
const transferTimeout = 2 * time.Second

// TransferLeadership hands off leadership to another voter. It is a no-op if this server isn't the leader or is the
// only voter.
func (r *Replica) TransferLeadership() { r.TransferLeadershipAmong(r.Servers()) }

// TransferLeadershipAmong is like TransferLeadership, but only considers the given servers.
func (r *Replica) TransferLeadershipAmong(servers []raft.Server) {
	if r.node.State() != raft.Leader || len(r.OtherVoters()) == 0 {
		return
	}
	done := make(chan error, 1)
	if transfer, err := r.node.StartTransfer(servers); err != nil {
		done <- err
	} else {
		go func() { done <- transfer.Error() }()
	}
	select {
	case err := <-done:
		if err != nil {
			r.logger.Warn("failed to transfer leadership: the other servers will hold an election", "error", err)
		}
	case <-time.After(transferTimeout):
		r.logger.Warn("leadership transfer timed out: the other servers will hold an election")
	}
}
