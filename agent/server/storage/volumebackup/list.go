package volumebackup

import (
	"context"

	"cube/api"
)

// ListVolumeBackups implements api.VolumeBackups.
func (s *Service) ListVolumeBackups(ctx context.Context, name string,
	of api.VolumeBackupSelector) (*api.VolumeBackupList, error) {
	ctx, stores, end, err := s.begin(ctx)
	if err != nil {
		return nil, err
	}
	defer end()
	f, err := s.find(ctx, stores, name, of.Instance)
	if err == nil && of.Backup != "" {
		f.backups, err = f.selected(of.Backup)
	}
	if p := api.PermissionsFrom(ctx); err == nil {
		err = errorFor(p, inPool(ctx, &s.listings, p.Who, func() error { return measureLogs(ctx, f.backups) }))
	}
	if err != nil {
		return nil, err
	}
	list := &api.VolumeBackupList{Backups: []api.VolumeBackup{}, Errors: f.errors}
	for _, m := range f.backups {
		list.Backups = append(list.Backups, m.VolumeBackup)
	}
	return list, nil
}

// VolumeRepositories implements api.VolumeBackups.
func (s *Service) VolumeRepositories(ctx context.Context, name string,
	of api.VolumeBackupSelector) (out []api.VolumeRepository, _ error) {
	// The result has the store's address, and a password that can't be revoked.
	if err := api.PermissionsFrom(ctx).Require(api.CapExec, api.AllNamespaces); err != nil {
		return nil, err
	}
	ctx, stores, end, err := s.begin(ctx)
	if err != nil {
		return nil, err
	}
	defer end()
	f, err := s.findFor(ctx, stores, api.CapExec, name, of)
	if err != nil {
		return nil, err
	}
	past := where(f.backups, func(m *manifest) bool { return !m.Foreign }) // The CLI selects the first repository.
	for _, m := range newestOfEachRepository(append(past, f.backups...)) {
		r := m.repository
		out = append(out, api.VolumeRepository{Instance: m.Instance, Location: r.ResticLocation(r.folder()),
			Password: r.password()})
	}
	return out, nil
}
