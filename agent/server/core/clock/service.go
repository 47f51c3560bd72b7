// Package clock keeps the cluster's time. The leader sets it by the clocks of a majority of the voters, and the other
// servers copy the leader's. In between, it runs on each server's monotonic clock.
package clock

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"cube/agent/server/core/peers"
	"cube/agent/server/core/replica"
	"cube/fsm"
	"cube/internal/lib/backoff"
	"cube/internal/lib/signal"
	"cube/internal/protocol/rpc"
)

const (
	checkInterval = 5 * time.Second
	// readTimeout limits the round trip to another server. A reading can be wrong by half of that.
	readTimeout = 2 * time.Second
	// minJump is the smallest difference that counts as a jump. It is twice the error of a reading.
	minJump = readTimeout
	// jumpDelay is how long a jump must last before the cluster follows it. Nothing else protects a single server from
	// a wrong reading. It is also how long the cluster's time stays wrong after the clocks have been corrected.
	jumpDelay = 30 * time.Second
	// maxStateAhead is how far the state's time may be ahead before it is set back. It is more than two leaders can
	// differ by without a jump.
	maxStateAhead = 5 * time.Second
)

// Service sets the replica's time. It is safe for concurrent use.
type Service struct {
	replica *replica.Replica
	peers   *peers.Service
	skew    func() time.Duration
	logger  hclog.Logger

	confirmed atomic.Bool // the replica's time came from a leader or from a majority
}

// New returns the service. Tests use skew to move this machine's clock. It can be nil.
func New(r *replica.Replica, p *peers.Service, skew func() time.Duration, logger hclog.Logger) *Service {
	if skew == nil {
		skew = func() time.Duration { return 0 }
	}
	s := &Service{replica: r, peers: p, skew: skew, logger: logger}
	now := time.Now()
	r.SetTime(s.wallClock(now), now)
	return s
}

// wallClock returns the wall clock's part of a result of time.Now.
func (s *Service) wallClock(now time.Time) time.Time { return now.Round(0).Add(s.skew()) }

// Clocks implements rpc.Peer.
func (s *Service) Clocks(context.Context, *struct{}) (*rpc.Clocks, error) {
	_, leading, _ := s.replica.LeaderInfo()
	return &rpc.Clocks{Machine: s.wallClock(time.Now()), Cluster: s.replica.Time(), Leading: leading}, nil
}

// read returns what another server's clocks showed at the given moment, or nil if it doesn't answer in time.
func (s *Service) read(ctx context.Context, server string, at time.Time) *rpc.Clocks {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	asked := time.Now()
	c, err := s.peers.Peer(server).Clocks(ctx, &struct{}{})
	took := time.Since(asked)
	if err != nil || took > readTimeout {
		return nil
	}
	// Assume that the server has read its clocks halfway through the round trip.
	shift := at.Sub(asked) - took/2
	c.Machine = c.Machine.Add(shift)
	c.Cluster = c.Cluster.Add(shift)
	return c
}

// readVoters returns as soon as the result is clear, so that a dead server doesn't delay a new leader. The remaining
// calls end at their timeout, or when the sessions are closed.
func (s *Service) readVoters(ctx context.Context) *readings {
	r := &readings{at: time.Now()}
	r.own = s.wallClock(r.at)
	r.add(r.own)
	servers, others := s.replica.Servers(), 0
	answers := make(chan *rpc.Clocks, len(servers))
	for _, server := range servers {
		if id := string(server.ID); server.Suffrage == raft.Voter && id != s.replica.ID() {
			others++
			go func() { answers <- s.read(ctx, id, r.at) }()
		}
	}
	r.quorum = (others+1)/2 + 1
	for ; others > 0 && !r.decided(); others-- {
		select {
		case c := <-answers:
			if c != nil {
				r.add(c.Machine)
			}
		case <-ctx.Done():
			return r
		}
	}
	return r
}

// FollowTime copies the leader's time until ctx is done. It calls jumped after each large change.
func (s *Service) FollowTime(ctx context.Context, jumped func()) error {
	var delay time.Duration
	for {
		changed := s.replica.LeaderChanged()
		leader, self, known := s.replica.LeaderInfo()
		if self || !known {
			delay = 0
		} else if s.copyTime(ctx, leader.ID, jumped) {
			delay = checkInterval
		} else { // A new leader needs a moment to get ready.
			delay = backoff.Next(replica.LeadRetry, checkInterval, delay)
		}
		if !signal.Wait(ctx, changed, time.Now().Add(cmp.Or(delay, checkInterval))) {
			return nil
		}
	}
}

func (s *Service) copyTime(ctx context.Context, leader string, jumped func()) (ok bool) {
	at, before := time.Now(), s.replica.Time()
	c := s.read(ctx, leader, at)
	if c == nil || !c.Leading {
		return false
	}
	if own := s.wallClock(at); withinReadError(own, c.Cluster) {
		c.Cluster = own
	}
	s.replica.SetTime(c.Cluster, at)
	s.confirmed.Store(true)
	if c.Cluster.Sub(before).Abs() > minJump {
		jumped()
	}
	return true
}

// ConfirmTime must precede a leader's first write. It asks the voters for the time unless this server already knows
// it, and sets the state's time back if that is ahead.
func (s *Service) ConfirmTime(ctx context.Context) error {
	snapshot := s.replica.Snapshot()
	if snapshot.Trust() == nil { // A new cluster has nothing to lose.
		s.confirmed.Store(true)
		return nil
	}
	if s.confirmed.Load() && !s.stateAhead() {
		return nil
	}
	r := s.readVoters(ctx)
	if !r.enough() {
		return errors.New("failed to read the clocks of a majority of the servers")
	}
	lastEntry := time.Unix(0, snapshot.Now())
	now := r.initial(lastEntry)
	wasConfirmed := s.confirmed.Swap(true)
	if !wasConfirmed && now.Before(snapshot.Trust().RootCreated) {
		now = lastEntry // The machines have probably booted without a clock. Give NTP the jumpDelay to set them.
	}
	s.replica.SetTime(now, r.at)
	if !s.stateAhead() {
		return nil
	}
	s.logger.Warn("setting the cluster's time back", "from", lastEntry.UTC(), "to", now.UTC())
	_, err := s.replica.Apply(&fsm.RewindClock{To: s.replica.Time().UnixNano()}, replica.LoopOrigin("clock"))
	return err
}

func (s *Service) stateAhead() bool {
	state := time.Unix(0, s.replica.Snapshot().Now())
	return state.Sub(s.replica.Time()) > maxStateAhead
}

// Lead keeps the time in line with the voters' clocks. After a jump, it restarts the leadership, so that all loops set
// their timers again.
func (s *Service) Lead(l *replica.Leadership) {
	l.Go(func(ctx context.Context) error {
		s.keepTime(ctx)
		l.Restart()
		return nil
	})
}

// keepTime returns when the cluster's time has jumped, or ctx is done.
func (s *Service) keepTime(ctx context.Context) {
	var jump time.Duration // the latest difference between the voters and the cluster
	var since time.Time    // when it was first seen
	for signal.Pause(ctx, checkInterval) && !s.stateAhead() {
		r := s.readVoters(ctx)
		if !r.enough() {
			continue
		}
		current := s.replica.Time().Add(-time.Since(r.at))
		correct := r.correct(current)
		by := correct.Sub(current)
		switch {
		case by.Abs() <= minJump:
			jump = 0
			if correct.Equal(r.own) {
				s.replica.SetTime(correct, r.at)
			}
		case (by - jump).Abs() > minJump:
			jump = by
			since = r.at
			s.logger.Warn("the servers' clocks have jumped: the cluster will follow unless they return",
				"by", by.Round(time.Second), "within", jumpDelay)
		case r.at.Sub(since) >= jumpDelay:
			s.logger.Warn("the cluster's time now follows the servers' clocks", "moved_by", by.Round(time.Second))
			s.replica.SetTime(correct, r.at)
			return
		}
	}
}
