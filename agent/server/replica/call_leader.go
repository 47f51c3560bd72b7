package replica

import (
	"context"
	"errors"
	"time"

	"cube/api"
	"cube/internal/lib/signal"
)

// LeaderWait is how long a request waits for a leader to be elected. Most elections finish within this time.
const LeaderWait = 5 * time.Second

// NotWritten reports whether a failed request is known to have had no effect and is therefore safe to retry.
func NotWritten(err error) bool {
	return api.CodeOf(err) == api.CodeNotLeader || errors.Is(err, ErrNotSent)
}

// CallLeader calls the local function if this server is the leader, and the remote function otherwise. It repeats the
// call after retryable errors and gives up if no leader responds within LeaderWait.
func CallLeader[T any](ctx context.Context, r *Replica, retryable func(error) bool, local func() (T, error),
	remote func(leader string) (T, error)) (out T, err error) {
	answered := signal.Retry(ctx, LeaderWait, r.LeaderChanged, func() (done, attempted bool) {
		leader, self, known := r.LeaderInfo()
		switch {
		case self:
			out, err = local()
		case known:
			out, err = remote(leader.ID)
		default:
			return false, false
		}
		return err == nil || !retryable(err), true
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
