package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"golang.org/x/sync/semaphore"

	"cube/agent/server/core/auditlog"
	"cube/agent/server/core/raftnode"
	"cube/api"
	"cube/fsm"
)

// enqueueTimeout is how long an entry may wait before Raft accepts it. Raft's queue is short, so a leader whose queue
// is stuck for this long is overloaded.
const enqueueTimeout = 5 * time.Second

// proposer writes entries to the Raft log, with timestamps from the leader's clock. All log entries from this package
// go through it.
type proposer struct {
	raft       *raftnode.Node
	now        func() int64
	fsmVersion func() uint16 // returns the active FSM version
	group      groupCommit
	turns      *semaphore.Weighted // see takeTurn
	// requests is locked for reading while a user's command is enqueued, and for writing during a restore.
	requests sync.RWMutex
}

// Origin identifies who initiated a write.
type Origin struct {
	RequestID string          // idempotency key, so that a retried request is applied only once
	Who       string          // user name, leader/<loop> or node/<ID>
	Audit     *api.AuditEntry // nil unless a user requested the write
	Consent   api.Consent
	// Permissions are those with which the write was authorized, or nil if it needs none.
	Permissions *api.Permissions
}

// UserOrigin returns the origin of a write that a user has requested.
func UserOrigin(w api.WriteMeta) Origin {
	return Origin{w.RequestID, w.Who, w.Audit, w.Consent, w.Permissions}
}

// LoopOrigin returns the origin of a write by one of the leader's loops.
func LoopOrigin(name string) Origin { return Origin{Who: api.LoopAuthor(name)} }

// NodeOrigin returns the origin of a write on behalf of a node.
func NodeOrigin(node string) Origin { return Origin{Who: api.NodeAuthor(node)} }

// Proposal is an entry that is being committed.
type Proposal struct {
	future func() raft.ApplyFuture
	err    error
}

// Begin enqueues an entry that the guard doesn't judge. Entries are committed in call order.
func (p *proposer) Begin(body fsm.Body, o Origin) Proposal {
	if fsm.Guarded(body) {
		return Proposal{err: api.Errorf(api.CodeInternal, "%T needs the guard: use Apply", body)}
	}
	return p.begin(p.command(body, o))
}

func (p *proposer) command(body fsm.Body, o Origin) *fsm.Command {
	return &fsm.Command{At: p.now(), RequestID: o.RequestID, Who: o.Who, Body: body, Audit: auditEntryFor(body, o)}
}

func (p *proposer) begin(c *fsm.Command) Proposal {
	defer p.takeTurn(false)()
	return p.enqueue(c)
}

// allTurns is the size of the turns semaphore. A writer that takes all of them is alone.
const allTurns = math.MaxInt32

// takeTurn waits until the caller may enqueue an entry, beside other writers or alone. Writers get their turns in the
// order of their calls.
func (p *proposer) takeTurn(alone bool) (end func()) {
	n := int64(1)
	if alone {
		n = allTurns
	}
	_ = p.turns.Acquire(context.Background(), n) // Never fails. A turn only waits for Raft, as the caller would.
	return func() { p.turns.Release(n) }
}

// awaitApplied waits until the entries that were enqueued have been applied.
func (p *proposer) awaitApplied() error {
	p.group.flush(0)
	if err := p.raft.Barrier(enqueueTimeout).Error(); err != nil {
		return RaftError(err)
	}
	return nil
}

// enqueue passes a command to Raft. The caller must have a turn; see takeTurn.
func (p *proposer) enqueue(c *fsm.Command) Proposal {
	if c.Audit != nil {
		if !p.requests.TryRLock() {
			return Proposal{err: restoreInProgress()}
		}
		defer p.requests.RUnlock()
	}
	b, err := c.EncodeFor(p.fsmVersion())
	if err != nil {
		return Proposal{err: err}
	}
	return Proposal{future: p.group.add(b)}
}

// PauseRequests rejects user commands until resume is called, and waits until earlier ones have been applied. A restore
// would otherwise drop revocations and audit entries that are committed while it prepares the snapshot.
func (p *proposer) PauseRequests() (resume func(), err error) {
	p.requests.Lock()
	if err := p.awaitApplied(); err != nil {
		p.requests.Unlock()
		return nil, err
	}
	return p.requests.Unlock, nil
}

func restoreInProgress() error {
	return api.Errorf(api.CodeBusy, "a snapshot is being restored: nothing was written, try again")
}

// Wait blocks until the entry has been applied locally or the write has failed.
func (p Proposal) Wait() (fsm.Result, error) {
	if p.err != nil {
		return fsm.Result{}, p.err
	}
	future := p.future()
	if err := future.Error(); err != nil {
		return fsm.Result{}, RaftError(err)
	}
	result, ok := future.Response().(fsm.Result)
	if !ok {
		return fsm.Result{}, api.Errorf(api.CodeInternal, "unexpected result of type %T from the state machine",
			future.Response())
	}
	return result, result.Err
}

// RaftError maps a Raft error to an API error whose code tells the caller whether the write may have taken effect.
func RaftError(err error) error {
	switch {
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return NotLeader()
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

// NotLeader returns the error that makes the HTTP layer forward a request to the leader.
func NotLeader() error {
	return api.Errorf(api.CodeNotLeader, "the cluster's leader is changing: try again in a moment")
}

// LostLeadership reports whether a loop's error was caused solely by this server losing leadership.
func LostLeadership(err error) bool {
	switch api.CodeOf(err) {
	case api.CodeNotLeader, api.CodeUnknown:
		return true
	}
	return errors.Is(err, raft.ErrNotLeader) || errors.Is(err, raft.ErrLeadershipLost) ||
		errors.Is(err, raft.ErrRaftShutdown) ||
		errors.Is(err, raft.ErrLeadershipTransferInProgress)
}

const (
	maxRequestID = 64  // bytes
	maxWho       = 256 // bytes
)

// CheckWrite verifies that this server is the leader and that the request's metadata is valid.
func (r *Replica) CheckWrite(w api.WriteMeta) error {
	if _, err := r.CurrentLeadership(); err != nil {
		return err
	}
	if len(w.RequestID) > maxRequestID || len(w.Who) > maxWho {
		return api.Errorf(api.CodeTooLarge,
			"the request ID must not exceed %d bytes and the username must not exceed %d bytes",
			maxRequestID, maxWho)
	}
	return nil
}

// WriteJobs commits a command that registers or updates jobs on behalf of a user.
func (r *Replica) WriteJobs(body fsm.Body, w api.WriteMeta) (*api.Registered, error) {
	if err := r.CheckWrite(w); err != nil {
		return nil, err
	}
	result, err := r.Apply(body, UserOrigin(w))
	if err != nil {
		return nil, err
	}
	out := &api.Registered{Index: result.Index}
	text := r.machine.Snapshot().Text()
	for _, r := range result.Registered {
		job := api.RegisteredJob{Name: r.Name, Version: r.Version, Changed: r.Changed}
		if r.Evaluation != 0 {
			job.Evaluation = text.Format(r.Evaluation)
		}
		out.Jobs = append(out.Jobs, job)
	}
	return out, nil
}

// WithoutRequestID returns the origin for a command that contains random data. A retry would have different contents,
// so the state machine would reject it for reusing the request ID.
func WithoutRequestID(w api.WriteMeta) Origin {
	w.RequestID = ""
	return UserOrigin(w)
}

// auditEntryFor completes the audit entry for a command. It returns nil unless a user requested the command.
func auditEntryFor(body fsm.Body, o Origin) *api.AuditEntry {
	if o.Audit == nil {
		return nil
	}
	e := *o.Audit
	object, detail := auditlog.DescribeCommand(body)
	e.Who = cmp.Or(e.Who, o.Who)
	e.Object = auditlog.Text(cmp.Or(object, e.Object), auditlog.MaxObject)
	consent := auditlog.Fields("accept-loss", strings.Join(o.Consent.Loss, ","),
		"machine-is-off", strings.Join(o.Consent.Off, ","))
	e.Detail = auditlog.Text(strings.TrimSpace(cmp.Or(detail, e.Detail)+" "+consent), auditlog.MaxText)
	return &e
}

// HasApplied is fsm.Machine.HasApplied.
func (r *Replica) HasApplied(requestID string) bool { return r.machine.HasApplied(requestID) }
