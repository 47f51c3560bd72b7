package volumebackup

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"cube/agent/server/storage/backup"
	"cube/api"
	"cube/internal/protocol/seal"
)

// ReadOffline is like Service.ReadVolumeBackup, but needs no cluster: only the stores, the recovery key and restic. It
// never writes to a store. It returns the moment that the data is from in the backup's Time.
func ReadOffline(ctx context.Context, targets []backup.Target, key *seal.Key, name string,
	of api.VolumeBackupSelector, path string, w io.Writer) (*api.VolumeBackup, error) {
	var stores []store
	for _, t := range targets {
		stores = append(stores, store{Store: t.Store, to: t.To, key: key, leadership: ctx,
			leads: func(context.Context) error { return failure("the store is read-only") }})
	}
	ctx = api.WithPermissions(ctx, &api.Permissions{Owner: true})
	// Select the instance afterward. Given an instance, find may read the cluster's state, and there is none here.
	f, err := new(Service).find(ctx, stores, name, "")
	f.backups = ofInstance(f.backups, of.Instance)
	if err == nil && len(f.backups) == 0 {
		err = cmp.Or(f.storeError(),
			fmt.Errorf("%s has no backups of it for this recovery key: check the key and the name", stores[0].to))
	}
	if err != nil {
		return nil, err
	}
	for _, m := range f.backups { // Nothing says which of several clusters was production.
		m.Foreign = false
		m.repository.ancestry = m.Ancestry
	}
	for _, m := range f.backups {
		newest := f.backups[0]
		if !m.Ancestry.Equal(newest.Ancestry) && of.Backup == "latest" {
			_ = measureLogs(ctx, f.backups) // That is only for the advice.
			return nil, fmt.Errorf("the cluster was restored or copied, so give an ID instead of latest: %s is from node %s of one cluster, and %s from node %s of another",
				f.suggest(newest), newest.NodeName, f.suggest(m), m.NodeName)
		}
	}
	m, err := f.selectBackup(ctx, of)
	if err != nil {
		return nil, err
	}
	if m.replay == "" {
		_ = measureLogs(ctx, []*manifest{m}) // That is only for the caller's information.
	}
	return &m.VolumeBackup, m.dump(ctx, path, func(context.Context) io.Writer { return w })
}
