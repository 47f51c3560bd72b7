package server

import (
	"context"
	"errors"
	"path/filepath"
	"sync"
	"time"

	"cube/agent/server/auditlog"
	"cube/fsm"
	"cube/internal/signal"
)

// auditWriteInterval batches writes to the audit files, so that they don't compete with Raft for the disk.
const auditWriteInterval = 200 * time.Millisecond

// errAuditBehind means that the next entries for the audit files are not in this server's state.
var errAuditBehind = errors.New("the audit log is still catching up with the other servers")

// auditFiles is this server's copy of the audit log.
type auditFiles struct {
	layout   auditlog.Layout
	refusals *auditlog.Refusals

	mu     sync.Mutex // guards writer
	writer auditlog.Writer
}

func newAuditFiles(cfg *Config) *auditFiles {
	dir := filepath.Join(cfg.DataDir, "audit")
	entries := auditlog.EntriesLayout(dir)
	refusals := auditlog.RefusalsLayout(dir)
	return &auditFiles{layout: entries, writer: auditlog.Writer{Layout: entries, NoSync: cfg.Dev},
		refusals: auditlog.NewRefusals(auditlog.Writer{Layout: refusals, NoSync: cfg.Dev})}
}

// write appends any entries in tail that are missing from the files, and returns the last Seq written before the call.
// Unless skip is set, it returns errAuditBehind instead of leaving a gap.
func (f *auditFiles) write(tail fsm.AuditTail, skip bool) (uint64, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	written, err := f.writer.Head()
	switch {
	case err != nil:
		return 0, err
	case written.Seq < tail.Start() && !skip:
		return written.Seq, errAuditBehind
	}
	return written.Seq, f.writer.Append(tail.Lines, tail.Head)
}

// writeAuditFiles copies new audit entries from the state to the files until ctx is done. Errors don't stop the server.
func (s *Server) writeAuditFiles(ctx context.Context) error {
	failing, progressAt := false, time.Now()
	for {
		changed := s.machine.Watch(fsm.WatchKey{Table: fsm.TableAudit})
		tail := s.machine.Snapshot().AuditTail()
		written, err := s.audit.write(tail, false)
		if ctx.Err() != nil {
			return nil
		}
		if errors.Is(err, errAuditBehind) {
			impatient := s.leadership.Load() != nil && time.Since(progressAt) > auditFetchPatience
			if err = s.fetchAuditLines(ctx, written, tail, impatient); err == nil {
				continue
			}
		}
		if err != nil && !failing && !errors.Is(err, errAuditBehind) {
			s.logger.Error("failed to write the audit log: exec, secret reads and snapshots will be refused",
				"error", err)
			failing = true
		}
		if err == nil {
			signal.Wait(ctx, changed, time.Time{})
			failing, progressAt = false, time.Now()
		}
		signal.Pause(ctx, auditWriteInterval)
	}
}

func (s *Server) writeRefusals(ctx context.Context) error {
	s.audit.refusals.Run(ctx, func(err error) {
		s.logger.Error("failed to write denied requests to the audit log", "error", err)
	})
	return nil
}
