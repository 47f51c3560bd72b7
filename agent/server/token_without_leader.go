package server

import (
	"context"
	"time"

	"cube/api"
	"cube/internal/signal"
)

const (
	catchUpPollInterval = 10 * time.Millisecond
	// maxTokenStaleness is how long a server without a leader keeps accepting tokens, even though they may have been
	// revoked in the meantime. The period is long enough for alerts to fire and for operators to start investigating
	// the outage.
	maxTokenStaleness = 15 * time.Minute
)

func (s *Server) authenticateHash(ctx context.Context, hash string) (api.Token, error) {
	if t, ok := s.tokenWithHash(hash); ok && s.leader.seenWithin(maxTokenStaleness) {
		return t, nil
	}
	// The token may be so new that this server hasn't applied it yet.
	if !s.catchUpWithLeader(ctx) {
		return api.Token{}, api.Errorf(api.CodeNoLeader,
			"this server cannot verify credentials right now: try again, or run the command as root on a server")
	}
	if t, ok := s.tokenWithHash(hash); ok {
		return t, nil
	}
	return api.Token{}, api.AuthenticationRequired()
}

// catchUpWithLeader waits until this server has applied all entries that the leader has applied. It returns false on
// timeout.
func (s *Server) catchUpWithLeader(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, LeaderWait)
	defer cancel()
	var index uint64
	ok := signal.Retry(ctx, LeaderWait, s.LeaderChanged, func() (done, attempted bool) {
		leader, self, known := s.LeaderInfo()
		if self || !known {
			return self, self
		}
		health, err := s.cfg.NewCluster(s.Transport(leader.ID)).Health(ctx)
		if err != nil {
			return false, true
		}
		index = health.Index
		return health.Leading, true
	})
	for ok && s.machine.Snapshot().Index() < index {
		ok = signal.Pause(ctx, catchUpPollInterval)
	}
	return ok
}

// TokenValid reports whether a token is still valid, as far as this server knows. It returns false if the server has
// had no leader for so long that it may have missed a revocation.
func (s *Server) TokenValid(id string) bool {
	_, valid := s.machine.Snapshot().Token(id, time.Now())
	return valid && s.leader.seenWithin(maxTokenStaleness)
}
