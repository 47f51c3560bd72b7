package server

import (
	"bytes"
	"cmp"
	"context"
	"sync"

	"cube/agent/server/backup"
	"cube/api"
	"cube/fsm"
	"cube/internal/seal"
)

// ListBackups implements api.Backups.
func (s *Server) ListBackups(ctx context.Context) (*api.BackupList, error) {
	if _, err := s.backupLeadership(); err != nil {
		return nil, err
	}
	list := backup.List(ctx, s.cfg.Backups)
	list.Cluster = s.ClusterID()
	return list, nil
}

// BackUp implements api.Backups.
func (s *Server) BackUp(ctx context.Context, w api.WriteMeta) (*api.BackupList, error) {
	l, err := s.backupLeadership()
	if err = cmp.Or(err, s.checkWrite(w)); err != nil {
		return nil, err
	}
	if err := s.recordChange(ctx, w.Audit); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(l.ctx, cancel)()
	written, errs := make([]*api.Backup, len(l.backups)), make([]error, len(l.backups))
	var all sync.WaitGroup
	for i, loop := range l.backups {
		all.Go(func() { written[i], errs[i] = loop.BackUp(ctx) })
	}
	all.Wait()
	if l.ctx.Err() != nil {
		return nil, api.Errorf(api.CodeUnknown, "the leader changed during the backup: try again")
	}
	s.recordFailure(ctx, w.Audit, cmp.Or(errs...))
	out := &api.BackupList{Cluster: s.ClusterID(), Backups: []api.Backup{}, Errors: []api.BackupError{}}
	for i, target := range s.cfg.Backups {
		if written[i] != nil {
			out.Backups = append(out.Backups, *written[i])
		}
		if errs[i] != nil {
			out.Errors = append(out.Errors, api.BackupError{To: target.To, Message: errs[i].Error()})
		}
	}
	return out, nil
}

// RestoreBackup implements api.Backups.
func (s *Server) RestoreBackup(ctx context.Context, name string, o api.RestoreOptions, w api.WriteMeta) error {
	if _, err := s.backupLeadership(); err != nil {
		return err
	}
	own, err := s.clusterKey()
	if err != nil {
		return err
	}
	keys := []*seal.Key{own}
	if key, err := seal.ParseRecoveryKey(o.RecoveryKey); err == nil { // malformed keys are reported by restore
		keys = append(keys, key)
	}
	snapshot, signed, err := backup.Fetch(ctx, s.cfg.Backups, name, keys)
	if err != nil {
		return err
	}
	return s.restore(ctx, snapshotOrigin{backup: name, unsigned: !signed}, bytes.NewReader(snapshot), o, w)
}

// backupLeadership is like currentLeadership, but also fails if this server has no backup block.
func (s *Server) backupLeadership() (*leadership, error) {
	l, err := s.currentLeadership()
	if err == nil && len(l.backups) == 0 {
		return nil, api.Errorf(api.CodeInvalid,
			"server %s has no backup block: add one to the server block of its configuration", s.cfg.Name)
	}
	return l, err
}

func (s *Server) backupLoops(l *leadership) (loops []*backup.Loop) {
	source := func(ctx context.Context) (*fsm.Snapshot, *seal.Key, error) {
		// A deposed leader must not write a backup that looks newer than those of its successor.
		snapshot := s.machine.Snapshot()
		if err := s.verifyLeadership(ctx, l); err != nil {
			return nil, nil, err
		}
		key, err := s.clusterKey()
		if err == nil {
			_, err = openKeys(snapshot, key) // A restore may have replaced the key in the meantime.
		}
		return snapshot, key, err
	}
	for _, target := range s.cfg.Backups {
		loops = append(loops, backup.NewLoop(target, source, s.notifyBackupFailure, s.logger.Named("backup")))
	}
	return loops
}
