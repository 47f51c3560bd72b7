package server

import (
	"context"
	"math/rand/v2"
	"time"

	"cube/agent/server/sessions"
	"cube/api"
	"cube/fsm"
	"cube/internal/signal"
)

const (
	// pollWait is how long a poll blocks if nothing changes. Up to 10% jitter is added so that polls don't all expire
	// at once.
	pollWait = time.Minute
	// catchUpWait is how long a request waits if this server's state is older than what the node has already seen.
	catchUpWait = 5 * time.Second
	// unknownWait is how long a follower waits for an unknown node to appear in its state, since the node may have only
	// just registered with the leader.
	unknownWait = time.Second
	// leaderlessWait is how long a poll waits for an election before telling the node that there is no leader.
	leaderlessWait = 3 * time.Second
	// In a large cluster, a new leader redirects its nodes to the followers. redirectAfter is the initial delay, which
	// gives the other servers time to report their sessions. redirectOver is the period over which the redirects are
	// then spread.
	redirectAfter = sessions.OffloadDelay + 3*time.Second
	redirectOver  = 10 * time.Second
)

// poll holds the deadlines for a single poll request.
type poll struct {
	start    time.Time
	end      time.Time // when the poll times out
	redirect time.Time // when to redirect the node to another server; zero on followers
}

// deadline returns the time at which the poll must be answered even if nothing has changed.
func (p *poll) deadline(s *Server, unregistered bool, now time.Time) time.Time {
	if s.leadership.Load() == nil {
		if unregistered {
			return api.Earliest(p.end, p.start.Add(unknownWait))
		}
		return p.end
	}
	if p.redirect.IsZero() {
		p.redirect = now.Add(redirectAfter + rand.N(redirectOver))
	}
	switch {
	case unregistered: // The leader's state is current, so there is no point in waiting for the node to appear.
		return now
	case now.Before(p.redirect):
		return api.Earliest(p.end, p.redirect)
	case s.shouldRedirectNodes():
		return now
	}
	return p.end
}

// Poll implements api.Dispatcher. Any server can serve the request from its local state.
func (s *Server) Poll(ctx context.Context, r *api.PollRequest) (*api.PollAnswer, error) {
	s.registry.SetLoad(r.Node, r.Incarnation, r.Load)
	if r.Epoch >= s.machine.Snapshot().Epoch() {
		// Don't wait for an index from an older epoch, since indexes can't be compared across epochs.
		if err := s.awaitState(ctx, max(r.Index, r.Seen)); err != nil {
			return nil, err
		}
	}
	p := &poll{start: time.Now()}
	p.end = p.start.Add(pollWait + rand.N(pollWait/10))
	cursor := s.cursors.Take(r)
	defer s.cursors.Put(r, cursor)
	for {
		allocations := s.machine.Watch(fsm.WatchKey{Table: fsm.TableNodeAllocations, Key: r.Node})
		node := s.machine.Watch(fsm.WatchKey{Table: fsm.TableNodes, Key: r.Node})
		elected := s.leader.changed.Wait()
		now, snapshot := time.Now(), s.machine.Snapshot()
		resp := &api.PollAnswer{Epoch: snapshot.Epoch(), Index: snapshot.Index(), Register: mustRegister(snapshot, r)}
		changes := !resp.Register && cursor.HasChanges(snapshot, r)
		deadline := p.deadline(s, resp.Register, now)
		if changes && cursor.Next.Before(deadline) {
			deadline = cursor.Next
		}
		if _, _, known := s.LeaderInfo(); !known {
			_, _, since := s.leader.get()
			resp.NoLeader = now.Sub(since) >= leaderlessWait && now.Sub(p.start) >= leaderlessWait
			deadline = api.Earliest(deadline, now.Add(leaderlessWait))
		}
		if resp.NoLeader || !now.Before(deadline) {
			if changes {
				s.pollRate.Count(now)
				cursor.Next = now.Add(s.pollRate.Spacing(s.registry.Len(), now))
			}
			return s.buildPollResponse(snapshot, r, cursor, resp)
		}
		if changes {
			// There are changes to send, but the response is being delayed by the rate limiter. Stop watching for
			// further changes, since they will be included in the same response.
			allocations = nil
		}
		if err := awaitPoll(ctx, deadline, allocations, node, elected); err != nil {
			return nil, err
		}
	}
}

// shouldRedirectNodes reports whether this server is the leader and should offload its nodes to the followers.
func (s *Server) shouldRedirectNodes() bool {
	return s.leadership.Load() != nil && s.registry.ShouldRedirect()
}

// serverToAvoid returns the leader's address if the leader would redirect nodes, and "" otherwise. Without this hint,
// when a follower fails, half of its nodes would complete a TLS handshake with the leader only to be redirected.
func (s *Server) serverToAvoid() string {
	if !s.registry.AvoidLeader() {
		return ""
	}
	leader, _, _ := s.LeaderInfo()
	return leader.Address
}

// awaitPoll waits for the deadline or for a change that may affect the response.
func awaitPoll(ctx context.Context, deadline time.Time, allocations, node, elected <-chan struct{}) error {
	timer := time.NewTimer(time.Until(deadline))
	defer timer.Stop()
	select {
	case <-allocations:
	case <-node:
	case <-elected:
	case <-timer.C:
	case <-ctx.Done():
		return ctx.Err()
	}
	return nil
}

// mustRegister reports whether a node must register before it can receive assignments.
func mustRegister(snapshot *fsm.Snapshot, r *api.PollRequest) bool {
	node := snapshot.Node(r.Node)
	return node == nil || node.Incarnation != r.Incarnation || node.Status == api.NodeDown ||
		r.Epoch != snapshot.Epoch()
}

// awaitState blocks until the local state has caught up to the given index.
func (s *Server) awaitState(ctx context.Context, index uint64) error {
	deadline := time.Now().Add(catchUpWait)
	for {
		changed := s.machine.Watch(fsm.WatchKey{Table: fsm.TableAny})
		if s.machine.Snapshot().Index() >= index {
			return nil
		}
		if !time.Now().Before(deadline) {
			return api.Errorf(api.CodeUnavailable,
				"this server is stale (server index %d, node index %d). Try another server",
				s.machine.Snapshot().Index(), index)
		}
		if !signal.Wait(ctx, changed, deadline) {
			return ctx.Err()
		}
	}
}

// buildPollResponse fills in the server list, load balancing hints, and any assignments that changed since the node's
// last poll.
func (s *Server) buildPollResponse(snapshot *fsm.Snapshot, r *api.PollRequest, cursor *sessions.Cursor,
	resp *api.PollAnswer) (*api.PollAnswer, error) {
	resp.Servers = s.serverAddresses()
	resp.Excess = s.registry.Excess()
	resp.Redirect = s.shouldRedirectNodes()
	resp.Avoid = s.serverToAvoid()
	if resp.Register {
		return resp, nil
	}
	type version struct {
		job     string
		version uint64
	}
	specs := make(map[version]bool)
	for row := range cursor.Advance(snapshot, r) {
		assignment := api.Assignment{
			ID: row.ID, Job: row.Job, Version: row.Version, Task: row.Task, Slot: row.Slot, Desired: row.Desired,
			SkipShutdownDelay: row.SkipShutdownDelay,
			Ports:             snapshot.Ports(row.ID), Devices: snapshot.Claims(row.ID), Restarts: row.Restarts,
			Phase: row.Phase,
			Seq:   row.Seq, SkipDrain: snapshot.SkipsDrain(row),
		}
		assignPrevious(snapshot, row, &assignment)
		assignment.HadVolumes = hadVolumes(snapshot, row)
		resp.Assignments = append(resp.Assignments, assignment)
		if v := (version{row.Job, row.Version}); row.Desired == api.DesiredRun && !specs[v] {
			specs[v] = true
			spec, err := s.specs.get(snapshot, row.Job, row.Version)
			if err != nil {
				return nil, err
			}
			resp.Specs = append(resp.Specs, spec)
		}
	}
	return resp, nil
}
