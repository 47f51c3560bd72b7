package link

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"cube/api"
)

const (
	// callTimeout ends a call that a server has lost. It is longer than a long poll, which takes about a minute. Pings
	// find a dead server much sooner, and leaving a slow one would only add to the load.
	callTimeout = 3 * time.Minute
	// probeAfter is how long to wait for a response before pinging the server. Most requests complete in milliseconds.
	probeAfter = time.Second
	// maxProbeAfter is the longest wait for a slow server. The regular pings of a large cluster are further apart.
	maxProbeAfter = 10 * time.Second
	// gossipDelay is how long the client waits before reacting to a gossip change, so that bursts of changes are
	// coalesced.
	gossipDelay = time.Second
)

// session is a connection to one server.
type session struct {
	*Link
	conn Conn
	addr string
	// stayUntil is the earliest time at which the node may rebalance to another server. It is only accessed by poll.
	stayUntil   time.Time
	established atomic.Bool  // the node has registered in this session
	latency     atomic.Int64 // how long the latest accepted report took, as a time.Duration
	keysDenied  bool         // the latest value of rpc.CertificateSet.Denied; only used by follow
}

var errSessionEnded = errors.New("the session ended")

// run serves the session until it ends or the client needs to switch servers.
func (s *session) run(ctx context.Context) error {
	if s.cfg.Edge == nil {
		return s.work(ctx)
	}
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return s.follow(ctx) })
	g.Go(func() error { return s.work(ctx) })
	return g.Wait()
}

// work registers the node, then polls for assignments and sends reports. It always returns an error.
func (s *session) work(ctx context.Context) error {
	if err := s.registerWithRetry(ctx); err != nil {
		return err
	}
	s.mu.Lock()
	clear(s.loggedErrors)
	s.mu.Unlock()
	s.established.Store(true)
	s.log.Info("connected", "server", s.addr)
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return s.poll(ctx) })
	g.Go(func() error { return s.report(ctx) })
	if s.cfg.AwaitRefusals != nil {
		g.Go(func() error { return s.reportRefusals(ctx) })
	}
	if s.cfg.Outcomes != nil {
		g.Go(func() error { return s.reportRoutes(ctx) })
	}
	g.Go(func() error { return s.monitor(ctx) })
	if s.cfg.Node.Describe().Tunnel != (api.NodeTunnel{}) {
		g.Go(func() error { return s.followPeers(ctx) })
	}
	return g.Wait()
}

// monitor re-registers the node on request. It also pings the server if the server drops out of the gossip pool.
func (s *session) monitor(ctx context.Context) error {
	serversChanged := func() <-chan struct{} { return nil }
	if f := s.cfg.ServersChanged; f != nil {
		serversChanged = f
	}
	changed := serversChanged()
	var check <-chan time.Time
	for {
		select {
		case <-s.conn.Done():
			return errSessionEnded
		case <-ctx.Done():
			return ctx.Err()
		case <-s.registerSoon:
			if err := s.registerWithRetry(ctx); err != nil {
				return err
			}
		case <-changed:
			changed, check = nil, time.After(gossipDelay)
		case <-check:
			changed, check = serversChanged(), nil
			if !slices.Contains(s.cfg.Servers(), s.addr) {
				s.conn.Probe()
			}
		}
	}
}

// probeIfSlow pings the server unless the returned function is called in time. A server whose latest answer was slow
// gets longer, because a ping for each request would double the messages of a cluster that is already behind.
func (s *session) probeIfSlow() (answered func() bool) {
	wait := min(max(probeAfter, 3*time.Duration(s.latency.Load())), maxProbeAfter)
	return time.AfterFunc(wait, s.conn.Probe).Stop
}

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
	if r.since.IsZero() || api.CodeOf(err) == api.CodeBusy { // The leader is just as busy behind another server.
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
	t := time.NewTimer(RetryDelay(r.failures))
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
