package link

import (
	"context"
	"slices"
	"time"

	"cube/api"
	"cube/internal/lib/backoff"
	"cube/internal/lib/signal"
	"cube/internal/protocol/rpc"
)

const (
	// followSpacing limits a node to 100 requests per second, regardless of how many names its containers look up.
	followSpacing = 10 * time.Millisecond
	// followRetry is the maximum backoff after an error. It is short because other nodes have only two seconds to
	// notice that an instance is stopping.
	followRetry = 500 * time.Millisecond
	// followWarnAfter is the number of failures in a row at which the client logs a warning.
	followWarnAfter = 20
)

// follow relays routing updates from the server to Config.Edge until ctx is done or the client should switch servers.
// It doesn't wait for the node to register, so new names can still be resolved while the cluster has no leader.
func (s *session) follow(ctx context.Context) error {
	failures := 0
	for {
		next := time.Now().Add(followSpacing)
		err := s.followOnce(ctx)
		switch {
		case err == nil:
			failures = 0
		case api.CodeOf(err) == api.CodeNoLeader && s.established.Load() && !s.isOnlyServer(s.addr):
			return err
		case ctx.Err() == nil:
			failures++
			if failures == followWarnAfter {
				s.log.Warn("failed to update routes and service names, retrying", "server", s.addr, "error", err)
			}
			next = time.Now().Add(backoff.Delay(followSpacing, followRetry, failures))
		}
		if !signal.Wait(ctx, nil, next) {
			return ctx.Err()
		}
	}
}

// followOnce sends a single Follow request. It returns when it has applied an update or the subscription has changed.
func (s *session) followOnce(ctx context.Context) error {
	sub, changed := s.cfg.Edge.Subscription()
	subscribed := sub != nil && (sub.Edge || len(sub.Names) > 0)
	if !subscribed {
		signal.Wait(ctx, changed, time.Time{})
		return nil
	}
	call, cancel := context.WithTimeout(ctx, callTimeout)
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		defer cancel()
		s.watchFollow(call, sub, changed)
	}()
	u, err := s.conn.Follow(call, s.followRequest(sub))
	interrupted := call.Err() != nil
	cancel()
	<-watched
	if err != nil {
		if interrupted {
			return nil
		}
		return err
	}
	if err := s.cfg.Edge.Apply(ctx, u); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tableCurrent = true
	if u.Epoch == s.cluster.Epoch {
		s.cluster.Index = max(s.cluster.Index, u.Index)
	}
	if c := u.Certificates; c != nil && c.Denied != s.keysDenied {
		s.keysDenied = c.Denied
		if c.Denied {
			s.log.Warn("this edge is not allowed to serve HTTPS. To allow it, run: cube node edge -allow " +
				s.cfg.NodeName)
		}
	}
	return nil
}

// watchFollow blocks until the request completes or needs to be reissued. While waiting, it probes the server if a
// response is overdue or if this is an edge node.
func (s *session) watchFollow(ctx context.Context, sub *rpc.Subscription, changed <-chan struct{}) {
	answerDue := slices.ContainsFunc(sub.Names, func(n rpc.FollowedName) bool { return n.Version == 0 })
	if answerDue {
		changed = nil // Otherwise, a steady stream of new names would cancel every request before its response arrives.
	}
	var probe <-chan time.Time
	if answerDue || sub.Edge {
		probe = time.Tick(probeAfter)
	}
	for {
		select {
		case <-probe:
			s.conn.Probe()
		case <-changed:
			return
		case <-ctx.Done():
			return
		}
	}
}

// followRequest builds a Follow request. It sets a minimum index so that the node never receives state older than what
// it has already seen. A routing table left over from before a snapshot restore may have an index that the servers
// never reach, so the index from the registration takes precedence.
func (s *session) followRequest(sub *rpc.Subscription) *rpc.FollowRequest {
	r := &rpc.FollowRequest{Node: s.cfg.NodeID, Incarnation: s.cfg.Incarnation, Subscription: *sub}
	s.mu.Lock()
	defer s.mu.Unlock()
	older := r.Epoch < s.cluster.Epoch || (r.Epoch == s.cluster.Epoch && r.Index < s.cluster.Index)
	tableMayPredateRestore := s.registered && !s.tableCurrent
	if older || tableMayPredateRestore {
		r.Epoch, r.Index = s.cluster.Epoch, s.cluster.Index
	}
	if r.Epoch != sub.Epoch {
		r.Ingress, r.Certificates = 0, 0
	}
	return r
}
