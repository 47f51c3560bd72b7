package server

import (
	"cmp"
	"context"

	"cube/agent/server/notify"
	"cube/api"
	"cube/fsm"
)

// SetNotify replaces the webhooks and the trace collector of a running server. A webhook that keeps its name also keeps
// its undelivered messages and its rate limit. SetNotify doesn't block and is safe for concurrent use.
func (s *Server) SetNotify(c notify.Config) { s.notifySettings.Set(c) }

// SendTestNotification implements api.Notifier.
func (s *Server) SendTestNotification(ctx context.Context, r api.NotifyTestRequest,
	w api.WriteMeta) ([]api.NotifyTestResult, error) {
	l, err := s.currentLeadership()
	if err = cmp.Or(err, s.checkWrite(w)); err != nil {
		return nil, err
	}
	if err := s.recordChange(ctx, w.Audit); err != nil {
		return nil, err
	}
	results, err := l.notifier.SendTest(ctx, r.Name)
	s.recordFailure(ctx, w.Audit, err)
	return results, err
}

func (s *Server) newNotifier() (*notify.Notifier, error) {
	return notify.New(notify.Leader{State: s.loopState("notify"), Name: s.cfg.Name, Version: s.cfg.Version,
		Settings: &s.notifySettings, Dial: s.cfg.Dial, JobEvents: s.journal.jobEvents})
}

// notifyBackupFailure queues a notification, if there are any receivers.
func (s *Server) notifyBackupFailure(failure api.BackupError) {
	if len(s.machine.Snapshot().NotifyCursors()) == 0 {
		return
	}
	// This write only fails if leadership is lost. The next leader tries the backup again and reports its own failure.
	_ = s.loopState("backup").Apply(&fsm.RecordBackupFailure{BackupError: failure})
}
