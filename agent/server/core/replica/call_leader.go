package replica

import (
	"context"
	"errors"
	"sync"
	"time"

	"cube/api"
	"cube/internal/lib/signal"
)

const (
	// ElectionTime is a high estimate of how long it takes to replace a silent leader.
	ElectionTime = 5 * time.Second
	// LeaderWait is how long a request waits for a leader. A new one also has to catch up with the log.
	LeaderWait = ElectionTime + 3*time.Second
	// AnswerGrace is how long a replaced leader gets to answer a call. Only that server can confirm that nothing was
	// written.
	AnswerGrace = time.Second
)

// LeaderSource says who leads. Replica implements it.
type LeaderSource interface {
	LeaderInfo() (leader api.Leader, self, known bool)
	LeaderChanged() <-chan struct{}
}

// CancelWhenReplaced calls cancel once another server has led for the grace period, unless stop is called first. A call
// to a silent leader would otherwise hang until its session times out. The caller must call stop.
func CancelWhenReplaced(source LeaderSource, leaderID string, grace time.Duration, cancel func()) (stop func()) {
	ctx, end := context.WithCancel(context.Background())
	var watching sync.WaitGroup
	watching.Go(func() {
		for ctx.Err() == nil {
			changed := source.LeaderChanged()
			leader, _, known := source.LeaderInfo()
			replaced := known && leader.ID != leaderID
			if replaced && signal.Pause(ctx, grace) {
				cancel()
				return
			}
			signal.Wait(ctx, changed, time.Time{})
		}
	})
	return func() {
		end()
		watching.Wait()
	}
}

// Replaced returns the error for a call that CancelWhenReplaced has ended.
func Replaced() error {
	return api.Errorf(api.CodeUnknown, "the leader was replaced before it answered")
}

// NotWritten reports whether a failed request is known to have had no effect and is therefore safe to retry.
func NotWritten(err error) bool {
	return api.CodeOf(err) == api.CodeNotLeader || errors.Is(err, ErrNotSent)
}

// CallLeader calls the local function if this server is the leader, and the remote function otherwise. It repeats the
// call after retryable errors and gives up if no leader responds within LeaderWait.
func CallLeader[T any](ctx context.Context, r *Replica, retryable func(error) bool, local func() (T, error),
	remote func(ctx context.Context, leader string) (T, error)) (T, error) {
	return RetryAtLeader(ctx, r, retryable, local, func(leader string) (T, error) {
		call, cancel := context.WithCancel(ctx)
		defer cancel()
		defer CancelWhenReplaced(r, leader, AnswerGrace, cancel)()
		out, err := remote(call, leader)
		mayBeWritten := err != nil && !NotWritten(err)
		if mayBeWritten && call.Err() != ctx.Err() { // Only the call was canceled, so the leader has changed.
			err = Replaced()
		}
		return out, err
	})
}

// RetryAtLeader is CallLeader for a remote function that ends by itself when the leader is replaced.
func RetryAtLeader[T any](ctx context.Context, r *Replica, retryable func(error) bool, local func() (T, error),
	remote func(leader string) (T, error)) (out T, err error) {
	answered := signal.Retry(ctx, LeaderWait, r.LeaderChanged, func() (done, attempted bool) {
		leader, self, known := r.LeaderInfo()
		switch {
		case self:
			out, err = local()
		case known:
			out, err = remote(leader.ID)
		case r.leader.stopped.Load():
			err = NotLeader()
		default:
			return false, false
		}
		return err == nil || !retryable(err) || r.leader.stopped.Load(), true
	})
	switch {
	case answered:
		return out, err
	case ctx.Err() != nil:
		return out, ctx.Err()
	}
	return out, api.Errorf(api.CodeNoLeader, "the cluster has no leader: try again in a moment")
}

// ErrNotSent indicates that a request never reached the other server and is safe to retry.
var ErrNotSent = errors.New("not sent")
