package client

import (
	"context"
	"time"

	"cube/api"
)

// leaderlessTimeout is how long the client stays connected to a server that has no leader, if there are other
// servers to try.
const leaderlessTimeout = 3 * time.Second

// isTemporary reports whether a request that failed with err is worth retrying on the same server.
func isTemporary(err error) bool {
	switch api.CodeOf(err) {
	case api.CodeNoLeader, api.CodeNotLeader, api.CodeUnavailable, api.CodeBusy, api.CodeUnknown:
		return true
	}
	return false
}

// retrier decides how long to retry requests before the client tries another server. The zero value is ready to use. It
// must be reset after a successful request.
type retrier struct {
	since    time.Time // time of the first failure
	failures int
}

// wait blocks until the next attempt is due. It returns err if the client should give up on this server.
func (r *retrier) wait(ctx context.Context, s *session, err error) error {
	if ctx.Err() != nil || !isTemporary(err) {
		return err
	}
	now := time.Now()
	if api.CodeOf(err) == api.CodeNoLeader {
		s.disconnected(now)
	}
	if r.since.IsZero() {
		r.since = now
	}
	if now.Sub(r.since) >= leaderlessTimeout {
		if !s.isOnlyServer(s.addr) {
			return err
		}
		if api.CodeOf(err) == api.CodeUnavailable {
			// Restoring a snapshot can move the servers' index backward, so this server may never catch up to the index
			// that the node last saw. Register again to reset the node's index.
			r.since = now
			s.registerAgain()
		}
	}
	t := time.NewTimer(retryDelay(r.failures))
	defer t.Stop()
	r.failures++
	select {
	case <-t.C:
		return nil
	case <-s.conn.Done():
		return errSessionEnded
	case <-ctx.Done():
		return ctx.Err()
	}
}
