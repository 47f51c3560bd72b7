package volumestore

import (
	"time"

	"cube/api"
	"cube/internal/lib/restic"
	"cube/internal/protocol/rpc"
)

// Backup carries out an order to back up a volume.
type Backup struct {
	Order      rpc.BackupOrder
	Count      uint64 // see Store.CountBackup
	Repository restic.Repository
	Progress   func(api.VolumeBackupProgress)
	Store      *Store
}

func (b Backup) pass(stage api.VolumeBackupStage) restic.Pass {
	exclude := append([]string{lostAndFound, restoreDir}, b.Order.Exclude...)
	return restic.Pass{Exclude: exclude, Progress: func(copied, total int64) {
		b.Progress(api.VolumeBackupProgress{Stage: stage, Copied: copied, Total: total})
	}}
}

func (b Backup) finishResult(r *rpc.BackupResult, s restic.Summary, err error) (*rpc.BackupResult, error) {
	if err != nil {
		return nil, err
	}
	r.Snapshot = s.Snapshot
	r.Count = b.Count
	r.Files, r.Size = s.Files, s.Size
	r.Finished = time.Now()
	return r, nil
}
