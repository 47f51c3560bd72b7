package storage

import (
	"context"
	"errors"
	"io"
	"net/http"
	"os"

	"cube/api"
	"cube/client/core/runner"
	"cube/client/driver"
	"cube/client/storage/volumestore"
	"cube/client/storage/volumetar"
	"cube/internal/lib/restic"
	"cube/internal/lib/share"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

// BackUpVolume implements rpc.Worker.
func (s *Service) BackUpVolume(ctx context.Context, o rpc.BackupOrder, repository http.Handler,
	progress func(api.VolumeBackupProgress)) (*rpc.BackupResult, error) {
	s.transfers.Add(1)
	defer s.transfers.Add(-1)
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	pause := s.pauses.Join(ctx, abort, o, s.cfg.PauseWriters, progress)
	// Run one backup of a volume at a time, or each would mistake the other for a writer. The leader limits the total.
	if err := s.backups.Wait(ctx, o.Volume, share.Each(1)); err != nil {
		return nil, err
	}
	defer s.backups.Release(o.Volume, 1)
	s.registerVolumes() // Check the path again before reading from it.
	v := s.cfg.Node.Describe().Volume(o.Volume)
	if v == nil || v.System || v.ID != o.Copy {
		return nil, api.Errorf(api.CodeNotFound,
			"volume %.80s is not available on node %s: see 'cube node status %[2]s'", o.Volume, s.cfg.NodeName)
	}
	if err := s.cfg.Volumes.BeginBackup(*v, o.MayEmpty); err != nil {
		return nil, err
	}
	count := s.cfg.Volumes.CountBackup(v.Name, o.MinCount)
	s.registerVolumes()
	b := volumestore.Backup{Order: o, Count: count, Repository: s.repository(repository, o.Password),
		Progress: pause.Progress, Store: s.cfg.Volumes}
	if len(o.Policy.Command) > 0 {
		return s.backUpDump(ctx, b)
	}
	return b.Files(ctx, v.Path, pause)
}

func (s *Service) repository(h http.Handler, password string) restic.Repository {
	return restic.Repository{Handler: h, Password: password, Twin: s.cfg.Restic}
}

func (s *Service) backUpDump(ctx context.Context, b volumestore.Backup) (*rpc.BackupResult, error) {
	id := b.Order.Allocation
	redact := func(text string) string { return text }
	err := s.cfg.Runner.PostAndWait(ctx, func(r *runner.Loop) {
		if a := r.Allocation(id); a != nil {
			if t := r.Task(a); t == nil || t.Confidential() {
				redact = s.cfg.Redactor(r, id)
			}
		}
	})
	if err != nil {
		return nil, err
	}
	return b.Dump(ctx, redact, func(ctx context.Context, stdout, stderr io.Writer) (int, error) {
		v, err := s.cfg.Runner.View(ctx, id, "")
		if err != nil {
			return -1, err
		}
		if v.Driver == nil || v.Instance == (driver.Handle{}) {
			return -1, errors.New("the instance is not running")
		}
		v.AwaitResume(ctx)
		return v.Driver.Exec(ctx, v.Instance,
			&driver.ExecRequest{Command: b.Order.Policy.Command, Stdout: stdout, Stderr: stderr})
	})
}

// RestoreVolume implements rpc.Worker.
func (s *Service) RestoreVolume(ctx context.Context, o rpc.RestoreOrder, repository http.Handler) error {
	return s.restore(ctx, o, func(dir string, progress func(int64)) error {
		err := s.repository(repository, o.Password).Restore(ctx, o.Snapshot, dir, progress)
		if err == nil && o.Log != nil {
			log := rpc.OpenLog(ctx, repository)
			defer log.Close()
			err = o.Log.AddToDirectory(dir, io.TeeReader(log, &progressWriter{o.Size - o.Log.Size(), progress}))
		}
		if ctx.Err() != nil {
			return io.ErrUnexpectedEOF
		}
		return err
	})
}

// progressWriter counts bytes.
type progressWriter struct {
	written int64
	report  func(int64)
}

func (w *progressWriter) Write(p []byte) (int, error) {
	w.written += int64(len(p))
	w.report(w.written)
	return len(p), nil
}

// importVolume restores a volume from a user's archive.
func (s *Service) importVolume(ctx context.Context, change model.VolumeChange, data io.Reader) error {
	archive, err := volumetar.OpenArchive(data)
	if err != nil {
		return api.Errorf(api.CodeConflict, "%w", err)
	}
	h := archive.Root
	root := rpc.VolumeRoot{UID: uint32(h.Uid), GID: uint32(h.Gid), Mode: uint32(h.Mode & 0o7777), Modified: h.ModTime}
	return s.restore(ctx, rpc.RestoreOrder{Change: change, Root: root}, func(dir string, _ func(int64)) error {
		if err := os.Remove(dir); err != nil {
			return err
		}
		return archive.Unpack(dir)
	})
}

func (s *Service) restore(ctx context.Context, o rpc.RestoreOrder, fill volumestore.FillFunc) error {
	if o.Change.Rehearsal != 0 {
		return s.restoreRehearsal(ctx, o, fill)
	}
	query := o.Change
	query.Step = model.VolumeProgress
	done, err := s.Volume(ctx, query)
	if err != nil {
		return err
	}
	if err := s.checkNameUnmounted(ctx, query.Name); err != nil {
		return err
	}
	if done.NeedsStop {
		return api.Errorf(api.CodeBusy, "volume %s is still in use on node %s", query.Name, s.cfg.NodeName)
	}
	s.transfers.Add(1)
	defer s.transfers.Add(-1)
	defer s.registerVolumes()
	return s.cfg.Volumes.Restore(o, fill)
}
