package server

import (
	"context"
	"errors"
	"time"

	"cube/api"
	"cube/internal/signal"
)

// LeaderWait is how long a request waits for a leader to be elected. Most elections finish within this time.
const LeaderWait = 5 * time.Second

// notWritten reports whether a failed request is known to have had no effect and is therefore safe to retry.
func notWritten(err error) bool {
	return api.CodeOf(err) == api.CodeNotLeader || errors.Is(err, ErrNotSent)
}

// callLeader calls the local function if this server is the leader, and the remote function otherwise. It repeats the
// call after retryable errors and gives up if no leader responds within LeaderWait.
func callLeader[T any](ctx context.Context, s *Server, retryable func(error) bool, local func() (T, error),
	remote func(leader string) (T, error)) (out T, err error) {
	answered := signal.Retry(ctx, LeaderWait, s.LeaderChanged, func() (done, attempted bool) {
		leader, self, known := s.LeaderInfo()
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
	return out, api.Errorf(api.CodeNoLeader, "the cluster has no leader: nothing was written, try again")
}
