package membership

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"cube/api"
	"cube/internal/lib/signal"
)

// unansweredPause is how soon WatchRemoval asks again after a peer hasn't answered.
const unansweredPause = 2 * time.Second

// WatchRemoval asks the other servers whether this one has been removed, because Raft doesn't always deliver that. Nor
// does a leader prove anything: servers that were given up together can elect one.
//
// A removed server refuses all connections. It closes Left if it has run as a member. One that is started after its
// removal stays, because it would exit over and over. WatchRemoval returns then, or when ctx is done.
func (s *Service) WatchRemoval(ctx context.Context) error {
	wasMember := false
	revoked, unanswered := s.askPeers(ctx)
	if !revoked {
		close(s.asked)
	}
	for !revoked {
		pause := leaveTimeout
		if unanswered {
			pause = unansweredPause
		}
		wasMember = s.awaitNextQuestion(ctx, pause) || wasMember
		if ctx.Err() != nil {
			return nil
		}
		revoked, unanswered = s.askPeers(ctx)
	}
	s.markRemoved()
	if !wasMember {
		s.logger.Error("refusing all connections", "error", revokedError(api.RoleServer))
		for _, c := range s.memberConns.list() {
			c.Close()
		}
		return nil
	}
	if signal.Pause(ctx, leaveTimeout/3) { // The response to the removal may pass through this server.
		s.logger.Info("this server was removed from the cluster, shutting down")
		s.leaveOnce.Do(func() { close(s.leaving) })
	}
	return nil
}

// awaitNextQuestion pauses, and reports whether this server has known a leader in that time.
func (s *Service) awaitNextQuestion(ctx context.Context, pause time.Duration) (hadLeader bool) {
	for end := time.Now().Add(pause); ctx.Err() == nil && time.Now().Before(end); {
		changed := s.replica.LeaderChanged()
		_, _, known := s.replica.LeaderInfo()
		hadLeader = hadLeader || known
		signal.Wait(ctx, changed, end)
	}
	return hadLeader
}

// askPeers reports whether any server refuses this one as removed, and whether any has failed to answer.
func (s *Service) askPeers(ctx context.Context) (revoked, unanswered bool) {
	var refused, failed atomic.Bool
	var asking sync.WaitGroup
	for _, peer := range s.replica.Servers() {
		if string(peer.ID) == s.replica.ID() {
			continue
		}
		asking.Go(func() {
			_, err := s.peers.Greet(ctx, string(peer.ID), string(peer.Address))
			if api.CodeOf(err) == api.CodeNodeRemoved {
				refused.Store(true)
			} else if err != nil {
				failed.Store(true)
			}
		})
	}
	asking.Wait()
	return refused.Load(), failed.Load()
}

// whileMember waits until the peers have been asked once. Its context ends when this server turns out to be removed.
func (s *Service) whileMember(ctx context.Context) (_ context.Context, release func()) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(s.membership, cancel)
	signal.Wait(ctx, s.asked, time.Time{})
	return ctx, func() { stop(); cancel() }
}

// CheckMember returns an error once this server knows that it was removed.
func (s *Service) CheckMember() error {
	if s.membership.Err() != nil {
		return revokedError(api.RoleServer)
	}
	return nil
}
