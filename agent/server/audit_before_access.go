package server

import (
	"cmp"
	"context"
	"errors"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/signal"
)

// RecordAccess adds e to the audit log before sensitive data is disclosed. It fails unless the entry has been committed
// and written to this server's audit files. It returns as soon as ctx is done, in which case the entry may still be
// recorded later.
func (s *Server) RecordAccess(ctx context.Context, e api.AuditEntry) error {
	// Writes to the Raft log and the audit files can't be canceled, so use a goroutine that can be abandoned if the
	// disk has stalled.
	recorded := make(chan error, 1)
	go func() { recorded <- s.recordAccess(ctx, e) }()
	select {
	case err := <-recorded:
		return err
	case <-ctx.Done():
		return api.Errorf(api.CodeUnavailable, "this request must be audited, but server %s did not record it in "+
			"time: check that the cluster has a leader and that the servers' disks are responding", s.cfg.Name)
	}
}

func (s *Server) recordAccess(ctx context.Context, e api.AuditEntry) error {
	// Check the disk first, so that the log doesn't show each rejected attempt as allowed.
	_, err := s.awaitAuditFiles(ctx, 0)
	if err = cmp.Or(err, ctx.Err()); err == nil {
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
