package backup

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"sync"

	"cube/agent/server/core/replica"
	"cube/api"
	"cube/internal/protocol/seal"
)

// ListBackups implements api.Backups.
func (s *Service) ListBackups(ctx context.Context) (*api.BackupList, error) {
	return s.FindBackups(ctx, api.BackupSearch{})
}

// FindBackups implements api.Backups.
func (s *Service) FindBackups(ctx context.Context, in api.BackupSearch) (*api.BackupList, error) {
	targets, err := s.targetsToRead(&in.GivenStores)
	if err != nil {
		return nil, err
	}
	key, err := s.keyToRead(in.RecoveryKey)
	if err != nil {
		return nil, err
	}
	list := listBackups(ctx, targets, key)
	list.Cluster = s.replica.ClusterID()
	ancestry := s.replica.Snapshot().Ancestry()
	for i, b := range list.Backups {
		list.Backups[i].Foreign = b.Cluster != list.Cluster || !ancestry.Includes(b.Ancestry, b.Verified)
	}
	return list, nil
}

// BackUp implements api.Backups.
func (s *Service) BackUp(ctx context.Context, w api.WriteMeta) (*api.BackupList, error) {
	set, err := s.leaderBackups()
	if err != nil {
		return nil, err
	}
	if err := s.replica.CheckWrite(w); err != nil {
		return nil, err
	}
	if err := s.replica.Snapshot().CheckNotHeld(); err != nil {
		return nil, err
	}
	if err := s.audit.RecordChange(ctx, w.Audit); err != nil {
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
	if set.ctx.Err() != nil || slices.ContainsFunc(errs, replica.LostLeadership) {
		return nil, api.Errorf(api.CodeUnknown, "the leader or the settings changed during the backup: try again")
	}
	s.audit.RecordFailure(ctx, w.Audit, cmp.Or(errs...))
	out := &api.BackupList{Cluster: s.replica.ClusterID(), Backups: []api.Backup{}, Errors: []api.BackupError{}}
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
func (s *Service) RestoreBackup(ctx context.Context, name string, o api.RestoreOptions, w api.WriteMeta) error {
	targets, err := s.targetsToRead(&o.GivenStores)
	if err != nil {
		return err
	}
	l, err := s.replica.CurrentLeadership()
	if err != nil {
		return err
	}
	key, err := s.keyToRead(o.RecoveryKey)
	if err != nil {
		return err
	}
	if err := s.replica.CheckWrite(w); err != nil {
		return err
	}
	if err := s.snapshots.CheckEmpty(""); err != nil { // before the long download
		return err
	}
	download, cancel := l.Bind(ctx) // Nothing has changed yet, so the next leader can take the request.
	defer cancel()
	snapshot, err := fetch(download, targets, name, key)
	// The layers come first, so that the restored jobs can start right away.
	var missing error
	if err == nil {
		missing = s.restoreLayers(download, targets, snapshot, key)
	}
	err = cmp.Or(context.Cause(download), err)
	if err != nil {
		return err
	}
	if err := s.snapshots.Restore(ctx, name, bytes.NewReader(snapshot), o, w); err != nil {
		return err
	}
	if missing == nil {
		return nil
	}
	return api.Errorf(api.CodeInvalid, "the state is restored, but not %v. To go on, run 'cube operator resume'",
		missing)
}

// leaderBackups returns the leader's backup loops. It fails if this server isn't the leader or there is no store.
func (s *Service) leaderBackups() (*backupSet, error) {
	l, err := s.replica.CurrentLeadership()
	if err != nil {
		return nil, err
	}
	if set := s.backups.Get(l).Current(); len(set.loops) > 0 {
		return set, nil
	}
	return nil, errNoStore()
}

// keyToRead returns the given recovery key. If there is none, it returns the cluster's.
func (s *Service) keyToRead(given string) (*seal.Key, error) {
	if given == "" {
		return s.keyring.ClusterKey()
	}
	key, err := seal.ParseRecoveryKey(given)
	if err != nil {
		return nil, api.Errorf(api.CodeInvalid, "%w", err)
	}
	return key, nil
}

// targetsToRead completes the given stores and opens them. If there are none, it returns the cluster's.
func (s *Service) targetsToRead(given *api.GivenStores) (targets []Target, _ error) {
	if len(given.Stores) == 0 {
		set, err := s.leaderBackups()
		if err != nil {
			return nil, err
		}
		return set.targets, nil
	}
	if _, err := s.replica.CurrentLeadership(); err != nil {
		return nil, err
	}
	settings := api.Settings{Backups: given.Stores}
	if err := settings.Complete(s.keyring.Settings(s.replica.Snapshot())); err != nil {
		return nil, err
	}
	given.Stores = settings.Backups
	for _, b := range given.Stores {
		targets = append(targets, s.open(b))
	}
	return targets, nil
}
