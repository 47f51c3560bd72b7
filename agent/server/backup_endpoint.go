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
	if _, err := s.leaderBackups(); err != nil {
		return nil, err
	}
	list := backup.List(ctx, s.backupTargets())
	list.Cluster = s.ClusterID()
	return list, nil
}

// BackUp implements api.Backups.
func (s *Server) BackUp(ctx context.Context, w api.WriteMeta) (*api.BackupList, error) {
	set, err := s.leaderBackups()
	if err = cmp.Or(err, s.checkWrite(w)); err != nil {
		return nil, err
	}
	if err := s.recordChange(ctx, w.Audit); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(set.ctx, cancel)()
	written, errs := make([]*api.Backup, len(set.loops)), make([]error, len(set.loops))
	var all sync.WaitGroup
	for i, loop := range set.loops {
		all.Go(func() { written[i], errs[i] = loop.BackUp(ctx) })
	}
	all.Wait()
	if set.ctx.Err() != nil {
		return nil, api.Errorf(api.CodeUnknown, "the leader or its configuration changed during the backup: try again")
	}
	s.recordFailure(ctx, w.Audit, cmp.Or(errs...))
	out := &api.BackupList{Cluster: s.ClusterID(), Backups: []api.Backup{}, Errors: []api.BackupError{}}
	for i, target := range set.targets {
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
	if _, err := s.leaderBackups(); err != nil {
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
	snapshot, signed, err := backup.Fetch(ctx, s.backupTargets(), name, keys)
	if err != nil {
		return err
	}
	return s.restore(ctx, snapshotOrigin{backup: name, unsigned: !signed}, bytes.NewReader(snapshot), o, w)
}

// leaderBackups returns the leader's backup loops. It fails if this server isn't the leader or has no backup block.
func (s *Server) leaderBackups() (*backupSet, error) {
	l, err := s.currentLeadership()
	if err != nil {
		return nil, err
	}
	if set := l.backups.Load(); len(set.loops) > 0 {
		return set, nil
	}
	return nil, api.Errorf(api.CodeInvalid,
		"server %s has no backup block: add one to the server block of its configuration", s.cfg.Name)
}

func (s *Server) backupLoops(l *leadership, targets []backup.Target) (loops []*backup.Loop) {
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
	for _, target := range targets {
		loops = append(loops, backup.NewLoop(target, source, s.notifyBackupFailure, s.logger.Named("backup")))
	}
	return loops
}
