package volumebackup

import (
	"context"
	"io"

	"cube/agent/server/storage/backup"
	"cube/api"
	"cube/internal/lib/background"
	"cube/internal/lib/restic"
	"cube/internal/lib/stall"
)

// ReadVolumeBackup implements api.VolumeBackups.
func (s *Service) ReadVolumeBackup(ctx context.Context, name string, of api.VolumeBackupSelector,
	path string) (io.ReadCloser, error) {
	ctx, stores, end, err := s.beginFor(ctx, api.CapExec, name)
	if err != nil {
		return nil, err
	}
	m, err := s.findData(ctx, stores, name, of)
	if err != nil {
		end()
		return nil, err
	}
	return background.Pipe(ctx, func(ctx context.Context, to *io.PipeWriter) error {
		defer end()
		return orLeaderChange(ctx, stores, s.dump(ctx, m, path, to))
	}), nil
}

func (s *Service) dump(ctx context.Context, m *manifest, path string, to *io.PipeWriter) error {
	err := inPool(ctx, &s.downloads, api.RootNamespaceOf(m.Job), func() error {
		return s.read(ctx, m, func() error {
			return m.dump(ctx, path, func(ctx context.Context) io.Writer { return interruptibleWriter{ctx, to} })
		})
	})
	if err != nil {
		return api.Errorf(api.CodeConflict, "%v", errorFor(api.PermissionsFrom(ctx), err))
	}
	return nil
}

// dump writes a path of a backup. Only the whole volume gets the database's log.
func (m *manifest) dump(ctx context.Context, path string, to func(context.Context) io.Writer) (err error) {
	var log *replayLog
	if m.pathOf(path) == "/" {
		log, err = m.openLog(ctx)
	} else if m.replay == api.ReplayToTime {
		err = failure("only the whole volume can be taken to a moment: leave out the path or -at")
	}
	if err != nil {
		return err
	}
	repository := m.repository
	repository.Store = backup.WithReadAhead(repository.Store)
	return repository.run(ctx, backup.ReadOnly, func(p restic.Repository, ctx context.Context) error {
		return log.addTo(ctx, to(ctx), func(w io.Writer) error { return p.Dump(ctx, m.ID, m.pathOf(path), w) })
	})
}

// interruptibleWriter keeps a caller who has stopped reading from holding a place in the pool.
type interruptibleWriter struct {
	ctx context.Context
	to  *io.PipeWriter
}

func (w interruptibleWriter) Write(p []byte) (int, error) {
	defer context.AfterFunc(w.ctx, func() {
		w.to.CloseWithError(failure("the download broke off: run 'cube volume backup verify'"))
	})()
	defer stall.Progress(w.ctx)
	return w.to.Write(p)
}
