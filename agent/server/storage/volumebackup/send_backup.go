package volumebackup

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"path"
	"slices"

	"cube/agent/server/storage/backup"
	"cube/api"
	"cube/internal/lib/share"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

// SendBackup makes one attempt to copy the backup of a restore to its node. Errors with CodeConflict are final.
func (s *Service) SendBackup(ctx context.Context, move *api.VolumeMove, to rpc.Worker, c model.VolumeChange) error {
	return s.sendBackup(ctx, &s.restores, move, to, c)
}

func (s *Service) sendBackup(ctx context.Context, pool *share.ByRoot, move *api.VolumeMove, to rpc.Worker,
	c model.VolumeChange) error {
	return s.readForRestore(ctx, pool, move, func(ctx context.Context, m *manifest) error {
		order := rpc.RestoreOrder{Change: c, Password: m.repository.password(),
			Snapshot: m.ID, Size: m.Size, Root: m.Root}
		log, err := m.openLog(ctx)
		if err != nil {
			return err
		}
		_, err = m.repository.serve(ctx, backup.ReadOnly, func(ctx context.Context, h http.Handler) error {
			return log.send(ctx, to, order, h)
		})
		return err
	})
}

// CheckBackup reads the whole backup of a restore.
func (s *Service) CheckBackup(ctx context.Context, move *api.VolumeMove) error {
	return s.readForRestore(ctx, &s.restores, move, func(ctx context.Context, m *manifest) error {
		return m.dump(ctx, "/", func(context.Context) io.Writer { return io.Discard })
	})
}

func (s *Service) readForRestore(ctx context.Context, pool *share.ByRoot, move *api.VolumeMove,
	read func(context.Context, *manifest) error) error {
	ctx, stores, end, err := s.begin(ctx)
	if err != nil {
		return err
	}
	defer end()
	namespace := api.NamespaceOf(move.Backup.Job)
	err = inPool(ctx, pool, api.RootNamespace(namespace), func() error {
		m, err := findByID(ctx, stores, path.Join(namespace, move.Volume.Name), move.Backup.ID)
		if err != nil {
			return err
		}
		return s.read(ctx, m, func() error { return read(ctx, m.replayed(move.Backup.Replay, move.Backup.Time)) })
	})
	if err == nil {
		return nil
	}
	if _, shown := errors.AsType[public](err); shown || ctx.Err() != nil {
		return err
	}
	// Everybody who sees the volume sees why its move failed.
	s.logger.Error("failed to restore a volume", "volume", move.Volume.Name, "error", err)
	if mayBeDamage(err) {
		return failure("the backup can't be read: see the log of server %s", s.replica.Name())
	}
	return failure("%w: see the log of server %s", errStoreFailed, s.replica.Name())
}

// errStoreFailed says nothing about the backups in the store.
var errStoreFailed = errors.New("the store failed")

func findByID(ctx context.Context, stores []store, folder, id string) (_ *manifest, failed error) {
	for _, store := range stores {
		l, err := store.list(ctx, folder, func(_, _ string) bool { return true })
		if i := slices.IndexFunc(l.backups, func(m *manifest) bool { return m.ID == id }); i >= 0 {
			return l.backups[i], nil
		}
		failed = cmp.Or(failed, err)
	}
	return nil, cmp.Or(failed, failure("backup %.8s no longer exists", id))
}
