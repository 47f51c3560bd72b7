package server

import (
	"context"

	"cube/api"
	"cube/fsm"
)

// recordChange audits a change that is not made by a command. Unlike RecordAccess, it doesn't depend on the audit
// files, so operators can still repair the cluster. e is nil for calls from within the process.
func (s *Server) recordChange(ctx context.Context, e *api.AuditEntry) error {
	if e == nil {
		return nil
	}
	_, err := s.commitAuditOnLeader(ctx, e)
	return err
}

// recordFailure adds a second audit entry if a change logged by recordChange has failed. It is a no-op if err is nil.
func (s *Server) recordFailure(ctx context.Context, e *api.AuditEntry, err error) {
	if e == nil || err == nil {
		return
	}
	failure := *e
	failure.Error = api.CodeOf(err)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), peerCallTimeout)
	defer cancel()
	if err := s.recordChange(ctx, &failure); err != nil {
		s.logger.Warn("failed to record a request failure in the audit log", "action", e.Action, "error", err)
	}
}

func (s *Server) commitAuditOnLeader(ctx context.Context, e *api.AuditEntry) (*api.AuditHead, error) {
	// Retry even if the outcome is unknown. A duplicate entry is harmless.
	return callLeader(ctx, s, func(err error) bool { return notWritten(err) || lostLeadership(err) },
		func() (*api.AuditHead, error) { return s.CommitAudit(ctx, e) },
		func(leader string) (*api.AuditHead, error) { return s.peer(leader).CommitAudit(ctx, e) })
}

// CommitAudit implements api.AccessPeer.
func (s *Server) CommitAudit(_ context.Context, e *api.AuditEntry) (*api.AuditHead, error) {
	if _, err := s.currentLeadership(); err != nil {
		return nil, err
	}
	if _, err := s.proposer.apply(&fsm.RecordAccess{}, origin{Who: e.Who, Audit: e}); err != nil {
		return nil, err
	}
	head := s.machine.Snapshot().AuditTail().Head
	return &head, nil
}

// RecordRefusal counts a request or connection that this server has rejected. It does not block.
func (s *Server) RecordRefusal(e api.AuditEntry) {
	e.Server = s.cfg.Name
	e.Object = auditText(e.Object, maxAuditText)
	e.Detail = auditText(e.Detail, maxAuditText)
	s.audit.refusals.Add(e)
}
