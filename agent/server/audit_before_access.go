package server

import (
	"context"
	"errors"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/signal"
)

// RecordAccess adds e to the audit log before sensitive data is disclosed. It fails unless the entry has been committed
// and written to this server's audit files.
func (s *Server) RecordAccess(ctx context.Context, e api.AuditEntry) error {
	// Check the disk first, so that the log doesn't show each rejected attempt as allowed.
	_, err := s.awaitAuditFiles(ctx, 0)
	if err == nil {
		var head *api.AuditHead
		if head, err = s.commitAuditOnLeader(ctx, &e); err != nil {
			return err
		}
		_, err = s.awaitAuditFiles(ctx, head.Seq)
	}
	if err != nil {
		return api.Errorf(api.CodeUnavailable, "this request must be audited, but server %s cannot write its audit "+
			"log: %w", s.cfg.Name, err)
	}
	return nil
}

// awaitAuditFiles waits until both the state and the audit files include entry seq, and returns the tail of the audit
// log.
func (s *Server) awaitAuditFiles(ctx context.Context, seq uint64) (fsm.AuditTail, error) {
	ctx, cancel := context.WithTimeout(ctx, peerCallTimeout)
	defer cancel()
	for {
		changed := s.machine.Watch(fsm.WatchKey{Table: fsm.TableAudit})
		tail := s.machine.Snapshot().AuditTail()
		if _, err := s.audit.write(tail, false); tail.Head.Seq >= seq && !errors.Is(err, errAuditBehind) {
			return tail, err
		}
		if !signal.Wait(ctx, changed, time.Now().Add(auditWriteInterval)) {
			return tail, errAuditBehind
		}
	}
}
