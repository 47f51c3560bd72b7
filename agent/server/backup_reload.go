package server

import (
	"context"
	"sync"
	"time"

	"cube/agent/server/backup"
)

// backupSet holds the leader's backup loops for one version of the configuration.
type backupSet struct {
	ctx     context.Context // canceled when the set is replaced or leadership is lost
	cancel  context.CancelFunc
	changed <-chan struct{} // closed when the configuration changes
	targets []backup.Target
	loops   []*backup.Loop // one for each target
	since   time.Time
}

// SetBackups replaces the backup blocks. On the leader, it cancels backups that are in progress. The new loops read the
// time of the last backup from their stores, as they do after a leader election. SetBackups is safe for concurrent use.
func (s *Server) SetBackups(targets []backup.Target) {
	s.reloadedBackups.Store(&targets)
	s.backupsChanged.Notify()
}

func (s *Server) backupTargets() []backup.Target {
	if targets := s.reloadedBackups.Load(); targets != nil {
		return *targets
	}
	return s.cfg.Backups
}

func (s *Server) newBackupSet(l *leadership) *backupSet {
	set := &backupSet{changed: s.backupsChanged.Wait(), since: time.Now()}
	set.ctx, set.cancel = context.WithCancel(l.ctx)
	set.targets = s.backupTargets()
	set.loops = s.backupLoops(l, set.targets)
	return set
}

// runBackups runs the backup loops until leadership is lost, and replaces them when the configuration changes.
func (s *Server) runBackups(l *leadership) error {
	for l.ctx.Err() == nil {
		set := l.backups.Load()
		var running sync.WaitGroup
		for _, loop := range set.loops {
			running.Go(func() { _ = loop.Run(set.ctx) }) // Run always returns nil.
		}
		select {
		case <-set.changed:
		case <-l.ctx.Done():
		}
		set.cancel()
		running.Wait()
		l.backups.Store(s.newBackupSet(l))
	}
	return nil
}
