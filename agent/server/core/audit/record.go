package audit

import (
	"cmp"
	"context"
	"errors"
	"time"

	"cube/agent/server/core/auditlog"
	"cube/agent/server/core/peers"
	"cube/agent/server/core/replica"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/signal"
)

// RecordChange audits a change that is not made by a command. Unlike RecordAccess, it doesn't depend on the audit
// files, so operators can still repair the cluster. e is nil for calls from within the process.
func (s *Service) RecordChange(ctx context.Context, e *api.AuditEntry) error {
	if e == nil {
		return nil
	}
	_, err := s.commitAuditOnLeader(ctx, e)
	return err
}

// RecordFailure adds a second audit entry if a change logged by RecordChange has failed. It is a no-op if err is nil.
func (s *Service) RecordFailure(ctx context.Context, e *api.AuditEntry, err error) {
	if e == nil || err == nil {
		return
	}
	failure := *e
	failure.Error = api.CodeOf(err)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), replica.LeaderWait)
	defer cancel()
	if err := s.RecordChange(ctx, &failure); err != nil {
		s.logger.Warn("failed to record a request failure in the audit log", "action", e.Action, "error", err)
	}
}

func (s *Service) commitAuditOnLeader(ctx context.Context, e *api.AuditEntry) (*api.AuditHead, error) {
	// Retry even if the outcome is unknown. A duplicate entry is harmless.
	return replica.CallLeader(ctx, s.replica,
		func(err error) bool { return replica.NotWritten(err) || replica.LostLeadership(err) },
		func() (*api.AuditHead, error) { return s.CommitAudit(ctx, e) },
		func(ctx context.Context, leader string) (*api.AuditHead, error) {
			return s.peers.Peer(leader).CommitAudit(ctx, e)
		})
}

// CommitAudit implements rpc.AccessPeer.
func (s *Service) CommitAudit(_ context.Context, e *api.AuditEntry) (*api.AuditHead, error) {
	if _, err := s.replica.CurrentLeadership(); err != nil {
		return nil, err
	}
	if _, err := s.replica.Apply(&fsm.RecordAccess{}, replica.Origin{Who: e.Who, Audit: e}); err != nil {
		return nil, err
	}
	head := s.replica.Snapshot().AuditTail().Head
	return &head, nil
}

// RecordRefusal counts a request or connection that this server has rejected. It does not block.
func (s *Service) RecordRefusal(e api.AuditEntry) {
	e.Server = s.replica.Name()
	e.Object = auditlog.Text(e.Object, auditlog.MaxText)
	e.Detail = auditlog.Text(e.Detail, auditlog.MaxText)
	s.files.refusals.Add(e)
}

// RecordAccess adds e to the audit log before sensitive data is disclosed. It fails unless the entry has been committed
// and written to this server's audit files. It returns as soon as ctx is done, in which case the entry may still be
// recorded later.
func (s *Service) RecordAccess(ctx context.Context, e api.AuditEntry) error {
	// Writes to the Raft log and the audit files can't be canceled, so use a goroutine that can be abandoned if the
	// disk has stalled.
	recorded := make(chan error, 1)
	go func() { recorded <- s.recordAccess(ctx, e) }()
	select {
	case err := <-recorded:
		return err
	case <-ctx.Done():
		return api.Errorf(api.CodeUnavailable, "this request must be audited, but server %s did not record it in time: check that the cluster has a leader and that the servers' disks are responding", s.replica.Name())
	}
}

func (s *Service) recordAccess(ctx context.Context, e api.AuditEntry) error {
	// Check the disk first, so that the log doesn't show each rejected attempt as allowed.
	_, err := s.AwaitFiles(ctx, 0)
	err = cmp.Or(err, ctx.Err())
	if err == nil {
		var head *api.AuditHead
		head, err = s.commitAuditOnLeader(ctx, &e)
		if err != nil {
			return err
		}
		_, err = s.AwaitFiles(ctx, head.Seq)
	}
	if err != nil {
		return api.Errorf(api.CodeUnavailable, "this request must be audited, but server %s cannot write its audit log: %w", s.replica.Name(), err)
	}
	return nil
}

// AwaitFiles waits until both the state and the audit files include entry seq, and returns the tail of the audit
// log.
func (s *Service) AwaitFiles(ctx context.Context, seq uint64) (fsm.AuditTail, error) {
	ctx, cancel := context.WithTimeout(ctx, peers.CallTimeout)
	defer cancel()
	for {
		changed := s.replica.Watch(fsm.WatchKey{Table: fsm.TableAudit})
		tail := s.replica.Snapshot().AuditTail()
		_, err := s.files.write(tail, false)
		if tail.Head.Seq >= seq && !errors.Is(err, errAuditBehind) {
			return tail, err
		}
		if !signal.Wait(ctx, changed, time.Now().Add(auditWriteInterval)) {
			return tail, errAuditBehind
		}
	}
}
