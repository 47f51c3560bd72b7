package dispatcher

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"cube/agent/server/core/sessions"
	"cube/agent/server/core/view"
	"cube/api"
	"cube/fsm"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

const (
	// PollWait is how long a poll blocks if nothing changes. Up to 10% jitter is added so that polls don't all expire
	// at once.
	PollWait = time.Minute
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
	// maxAnswerBytes is the size at which an answer ends, and leaves the other changes to the next poll. It is far
	// below the size of a frame, and holds up the node's other calls only briefly.
	maxAnswerBytes = 4 << 20
)

// poll holds the deadlines for a single poll request.
type poll struct {
	start    time.Time
	end      time.Time // when the poll times out
	redirect time.Time // when to redirect the node to another server; zero on followers
}

// deadline returns the time at which the poll must be answered even if nothing has changed.
func (p *poll) deadline(s *Service, unregistered bool, now time.Time) time.Time {
	if s.replica.Leadership() == nil {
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

// Poll implements rpc.Dispatcher. Any server can serve the request from its local state.
func (s *Service) Poll(ctx context.Context, r *rpc.PollRequest) (*rpc.PollAnswer, error) {
	s.registry.SetLoad(r.Node, r.Incarnation, r.Load)
	if r.Epoch >= s.replica.Snapshot().Epoch() {
		// Don't wait for an index from an older epoch, since indexes can't be compared across epochs.
		if err := s.replica.AwaitIndex(ctx, max(r.Index, r.Seen)); err != nil {
			return nil, err
		}
	}
	p := &poll{start: time.Now()}
	p.end = p.start.Add(PollWait + rand.N(PollWait/10))
	earliest := s.registry.NextAssignments(r.Node, r.Incarnation)
	for {
		allocations := s.replica.Watch(fsm.WatchKey{Table: fsm.TableAssignments, Key: r.Node})
		node := s.replica.Watch(fsm.WatchKey{Table: fsm.TableNodes, Key: r.Node})
		elected := s.replica.LeaderChanged()
		now, snapshot := time.Now(), s.replica.Snapshot()
		resp := &rpc.PollAnswer{Epoch: snapshot.Epoch(), Index: snapshot.Index(), Register: mustRegister(snapshot, r)}
		changes := !resp.Register && hasAssignments(snapshot, r)
		deadline := p.deadline(s, resp.Register, now)
		if changes && earliest.Before(deadline) {
			deadline = earliest
		}
		if _, _, known := s.replica.LeaderInfo(); !known {
			since := s.replica.LeaderChangedAt()
			resp.NoLeader = now.Sub(since) >= leaderlessWait && now.Sub(p.start) >= leaderlessWait
			deadline = api.Earliest(deadline, now.Add(leaderlessWait))
		}
		if resp.NoLeader || !now.Before(deadline) {
			if changes {
				s.pollRate.Count(now)
				s.registry.DelayAssignments(r.Node, r.Incarnation, now.Add(s.pollRate.Spacing(s.registry.Len(), now)))
			}
			return s.buildPollResponse(snapshot, r, resp)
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

func hasAssignments(snapshot *fsm.Snapshot, r *rpc.PollRequest) bool {
	for range snapshot.Assignments(r.Node, r.Index, r.Next) {
		return true
	}
	return false
}

// shouldRedirectNodes reports whether this server is the leader and should offload its nodes to the followers.
func (s *Service) shouldRedirectNodes() bool {
	return s.replica.Leadership() != nil && s.registry.ShouldRedirect()
}

// serverToAvoid returns the leader's address if the leader would redirect nodes, and "" otherwise. Without this hint,
// when a follower fails, half of its nodes would complete a TLS handshake with the leader only to be redirected.
func (s *Service) serverToAvoid() string {
	if !s.registry.AvoidLeader() {
		return ""
	}
	leader, _, _ := s.replica.LeaderInfo()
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
func mustRegister(snapshot *fsm.Snapshot, r *rpc.PollRequest) bool {
	node := snapshot.Node(r.Node)
	if node == nil || node.Status == api.NodeDown {
		return true
	}
	if node.Incarnation != r.Incarnation || r.Epoch != snapshot.Epoch() {
		return true
	}
	return node.Network.Network != snapshot.Network() || snapshot.HasOrphansToStop(r.Node)
}

// buildPollResponse fills in the server list, load balancing hints, and any assignments that changed since the node's
// last poll.
func (s *Service) buildPollResponse(snapshot *fsm.Snapshot, r *rpc.PollRequest,
	resp *rpc.PollAnswer) (*rpc.PollAnswer, error) {
	resp.Servers = s.replica.ServerAddresses()
	resp.Excess = s.registry.Excess()
	resp.Redirect = s.shouldRedirectNodes()
	resp.Avoid = s.serverToAvoid()
	if resp.Register {
		return resp, nil
	}
	return s.withAssignments(snapshot, r, resp)
}

// withAssignments adds the next page of changed assignments to resp.
func (s *Service) withAssignments(snapshot *fsm.Snapshot, r *rpc.PollRequest,
	resp *rpc.PollAnswer) (*rpc.PollAnswer, error) {
	type version struct {
		job     string
		version uint64
	}
	specs := make(map[version]bool)
	size := 0
	for index, row := range snapshot.Assignments(r.Node, r.Index, r.Next) {
		if size >= maxAnswerBytes {
			resp.Index, resp.Next = index, row.ID
			break
		}
		assignment := model.Assignment{
			ID: row.ID, Job: row.Job, Version: row.Version, Task: row.Task, Slot: row.Slot, Desired: row.Desired,
			SkipShutdownDelay: row.SkipShutdownDelay, Ports: snapshot.Ports(row.ID), Devices: snapshot.Claims(row.ID),
			Restarts: row.Restarts, Phase: row.Phase, Seq: row.Seq, SkipDrain: snapshot.SkipsDrain(&row),
			TokenIndex: row.TokenIndex,
		}
		slot := fsm.ServiceTarget{Job: row.Job, Task: row.Task, Slot: int(row.Slot)}
		if address := snapshot.ServiceAddress(slot); address.IsValid() {
			assignment.Address = address.String()
		}
		assignment.Moved = isMoved(snapshot, &row)
		assignment.HadVolumes = hadVolumes(snapshot, &row)
		resp.Assignments = append(resp.Assignments, assignment)
		size += assignmentBytes(&assignment)
		if v := (version{row.Job, row.Version}); row.Desired == api.DesiredRun && !specs[v] {
			specs[v] = true
			spec, err := s.specs.get(snapshot, row.Job, row.Version)
			if err != nil {
				return nil, err
			}
			resp.Specs = append(resp.Specs, spec)
			size += len(spec.Body)
		}
	}
	return resp, nil
}

// isMoved returns the value of model.Assignment.Moved.
func isMoved(s *fsm.Snapshot, row *model.AllocationRow) bool {
	if row.Desired != api.DesiredRun {
		return false
	}
	previous, ok := s.Row(row.Replaces)
	if !ok {
		return false
	}
	if previous.Version != row.Version || previous.Node == row.Node {
		return false
	}
	return previous.Live() || previous.Desired == api.DesiredStop
}

// assignmentBytes estimates the encoded size of an assignment. It assumes that all names are long.
func assignmentBytes(a *model.Assignment) int {
	return 128 * (2 + len(a.Ports) + len(a.Devices) + len(a.HadVolumes))
}

// hadVolumes returns the allocation's volumes that its node must not create, because it has reported them before.
func hadVolumes(s *fsm.Snapshot, row *model.AllocationRow) (names []string) {
	t := view.TaskOf(s, row)
	if t == nil || row.Desired != api.DesiredRun {
		return nil
	}
	reported := func(b api.VolumeBinding) bool { return b.State != api.CopyPending }
	for _, v := range t.Volumes {
		if v.CreatesIfMissing() && slices.ContainsFunc(s.VolumeBindingsOn(row.Node, v.Source), reported) {
			names = append(names, v.Source)
		}
	}
	return names
}
