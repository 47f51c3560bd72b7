package server

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"cube/agent/server/backup"
	"cube/api"
	"cube/api/wording"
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
	if key, err := seal.ParseRecoveryKey(o.RecoveryKey); err == nil { // restore reports a key that is malformed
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
		loops = append(loops, backup.NewLoop(target, source, s.logger.Named("backup")))
	}
	return loops
}

// BackupStatus returns the status of each backup block. Only the leader knows more than the configuration.
// Addresses and errors describe the operator's infrastructure, so they are hidden unless the caller in ctx can read all
// namespaces.
func (s *Server) BackupStatus(ctx context.Context) (targets []api.BackupTarget) {
	l := s.leadership.Load()
	for i, t := range s.cfg.Backups {
		status := api.BackupTarget{To: t.To, Every: t.Every, Unknown: true}
		if l != nil {
			status = l.backups[i].Status()
		}
		if !api.PermissionsFrom(ctx).SeesAll() {
			status.To = fmt.Sprint("store ", i+1)
			if status.Error != "" {
				status.Error = "ask an operator for the details"
			}
		}
		targets = append(targets, status)
	}
	return targets
}

// addBackups adds the backup blocks and their problems to a status.
func (s *Server) addBackups(ctx context.Context, out *api.ClusterStatus) {
	out.Backups = s.BackupStatus(ctx)
	l := s.leadership.Load()
	if l == nil {
		return
	}
	for _, t := range out.Backups {
		if p, ok := wording.BackupProblem(s.cfg.Name, t, l.since, time.Now()); ok {
			out.Problems = append(out.Problems, p)
		}
	}
}
