package server

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"cube/agent/server/raftnode"
	"cube/api"
	"cube/fsm"
)

// enqueueTimeout is how long an entry may wait before Raft accepts it. Raft's queue is short, so a leader whose queue
// is stuck for this long is overloaded.
const enqueueTimeout = 5 * time.Second

// proposer writes entries to the Raft log, with timestamps from the leader's clock. All log entries from this package
// go through it.
type proposer struct {
	raft       *raft.Raft
	clock      clock
	fsmVersion func() uint16 // returns the active FSM version
	// requests is locked for reading while a user's command is enqueued, and for writing during a restore.
	requests sync.RWMutex
}

// origin identifies who initiated a write.
type origin struct {
	RequestID string          // idempotency key, so that a retried request is applied only once
	Who       string          // user name, leader/<loop> or node/<ID>
	Audit     *api.AuditEntry // nil unless a user requested the write
}

func userOrigin(w api.WriteMeta) origin { return origin{w.RequestID, w.Who, w.Audit} }
func loopOrigin(name string) origin     { return origin{Who: "leader/" + name} }
func nodeOrigin(node string) origin     { return origin{Who: "node/" + node} }

// proposal is an entry that is being committed.
type proposal struct {
	future raft.ApplyFuture
	err    error
}

// apply commits a log entry and returns its result. If the state machine rejects the entry, the error is Result.Err.
// For any other error, the error code indicates either that nothing was written (CodeNotLeader, CodeBusy) or that the
// outcome is unknown (CodeUnknown).
func (p *proposer) apply(body fsm.Body, o origin) (fsm.Result, error) { return p.begin(body, o).wait() }

// begin enqueues an entry. Entries are committed in call order.
func (p *proposer) begin(body fsm.Body, o origin) proposal {
	c := fsm.Command{At: p.clock.now(), RequestID: o.RequestID, Who: o.Who, Body: body}
	if c.Audit = auditEntryFor(body, o); c.Audit != nil {
		if !p.requests.TryRLock() {
			return proposal{err: restoreInProgress()}
		}
		defer p.requests.RUnlock()
	}
	b, err := c.EncodeFor(p.fsmVersion())
	if err != nil {
		return proposal{err: err}
	}
	return proposal{future: p.raft.Apply(b, enqueueTimeout)}
}

// pauseRequests rejects user commands until resume is called, and waits until earlier ones have been applied. A restore
// would otherwise drop revocations and audit entries that are committed while it prepares the snapshot.
func (p *proposer) pauseRequests() (resume func(), err error) {
	p.requests.Lock()
	if err := p.raft.Barrier(enqueueTimeout).Error(); err != nil {
		p.requests.Unlock()
		return nil, raftError(err)
	}
	return p.requests.Unlock, nil
}

func restoreInProgress() error {
	return api.Errorf(api.CodeBusy, "a snapshot is being restored: nothing was written, try again")
}

// wait blocks until the entry has been applied locally or the write has failed.
func (p proposal) wait() (fsm.Result, error) {
	if p.err != nil {
		return fsm.Result{}, p.err
	}
	if err := p.future.Error(); err != nil {
		return fsm.Result{}, raftError(err)
	}
	result, ok := p.future.Response().(fsm.Result)
	if !ok {
		return fsm.Result{}, api.Errorf(api.CodeInternal, "unexpected result of type %T from the state machine",
			p.future.Response())
	}
	return result, result.Err
}

// raftError maps a Raft error to an API error whose code tells the caller whether the write may have taken effect.
func raftError(err error) error {
	switch {
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return notLeader()
	case raftnode.DiskFull(err):
		return api.Errorf(api.CodeNotLeader, "the leader's disk is full (%w): nothing was written", err)
	case errors.Is(err, raft.ErrEnqueueTimeout):
		return api.Errorf(api.CodeBusy,
			"the leader is overloaded (log queue full for %s): nothing was written, try again", enqueueTimeout)
	case errors.Is(err, raft.ErrLeadershipLost), errors.Is(err, raft.ErrRaftShutdown),
		errors.Is(err, raft.ErrAbortedByRestore):
		return api.Errorf(api.CodeUnknown,
			"leadership was lost during the write (%w): the change may or may not have been applied", err)
	}
	return fmt.Errorf("failed to write to the Raft log: %w", err)
}

func notLeader() error {
	return api.Errorf(api.CodeNotLeader, "this server is not the leader: nothing was written")
}

// lostLeadership reports whether a loop's error was caused solely by this server losing leadership.
func lostLeadership(err error) bool {
	switch api.CodeOf(err) {
	case api.CodeNotLeader, api.CodeUnknown:
		return true
	}
	return errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrLeadershipLost) ||
		errors.Is(err, raft.ErrRaftShutdown) ||
		errors.Is(err, raft.ErrLeadershipTransferInProgress)
}
