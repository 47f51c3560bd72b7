package link

import (
	"context"
	"reflect"
	"time"

	"cube/api"
	"cube/client/core/runner"
	"cube/client/core/state"
	"cube/internal/protocol/rpc"
)

// poll keeps polling for new assignments until the session ends.
func (s *session) poll(ctx context.Context) error {
	var r retrier
	for {
		start := time.Now()
		changed, err := s.pollOnce(ctx)
		if err == nil {
			if changed || time.Since(start) >= time.Second {
				r = retrier{}
				continue
			}
			// The server answered immediately without any changes. Wait before the next poll, but stay connected to
			// this server.
			err = api.Errorf(api.CodeUnavailable, "server %s is returning empty responses too quickly", s.addr)
			r.since = time.Time{}
		}
		if err := r.wait(ctx, s, err); err != nil {
			return err
		}
	}
}

// pollOnce makes one request and applies the response. It reports whether the response contained any changes.
func (s *session) pollOnce(ctx context.Context) (changed bool, err error) {
	call, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	s.mu.Lock()
	from, epoch, seen := s.pollIndex, s.cluster.Epoch, s.cluster.Index
	next := s.pollNext
	resynced := false
	s.cancelPoll = func() { resynced = true; cancel() }
	s.mu.Unlock()
	resp, err := s.conn.Poll(call, &rpc.PollRequest{
		Node: s.cfg.NodeID, Incarnation: s.cfg.Incarnation, Epoch: epoch, Index: from, Next: next, Seen: seen,
		Load: s.load()})
	s.mu.Lock()
	s.cancelPoll = nil
	s.mu.Unlock()
	// Discard this response, since the node is about to request all assignments again.
	if resynced {
		return true, nil
	}
	if err != nil {
		return false, err
	}
	if resp.NoLeader {
		return false, api.Errorf(api.CodeNoLeader, "server %s has no known leader", s.addr)
	}
	if resp.Register || resp.Epoch != epoch {
		if err := s.register(ctx); err != nil {
			return false, err
		}
		s.mu.Lock()
		s.pollIndex = 0
		s.mu.Unlock()
		return false, nil
	}
	s.reconnected()
	s.applyPoll(resp, from)
	if s.shouldLeaveLeader(resp.Redirect) {
		return false, errLeaderBusy
	}
	if s.shouldRebalance(resp.Excess) {
		return false, errRebalance
	}
	return len(resp.Assignments) > 0 || resp.Index > from, nil
}

// applyPoll passes the response to the runner and updates the poll index. The from argument is the index that was sent
// in the request.
func (s *session) applyPoll(resp *rpc.PollAnswer, from uint64) {
	s.mu.Lock()
	if s.pollIndex == from { // Don't overwrite the index if it was reset while the request was in flight.
		s.pollIndex, s.pollNext = resp.Index, resp.Next
	}
	servers := s.cluster.Servers
	s.avoid = resp.Avoid
	s.mu.Unlock()
	if len(resp.Assignments) > 0 || len(resp.Specs) > 0 {
		s.runner.Post(func(r *runner.Loop) { r.ApplyAssignments(resp.Assignments, resp.Specs) })
	}
	serversChanged := len(resp.Servers) > 0 && !reflect.DeepEqual(resp.Servers, servers)
	if len(resp.Assignments) > 0 || serversChanged {
		s.updateClusterState(func(c *state.Cluster) {
			c.Index = max(c.Index, resp.Index)
			if len(resp.Servers) > 0 {
				c.Servers = resp.Servers
			}
		})
	}
}
