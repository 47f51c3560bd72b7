package storage

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"cube/api"
	"cube/client/core/instance"
	"cube/client/core/launch"
	"cube/client/core/runner"
	"cube/client/driver"
	"cube/client/storage/volumestore"
	"cube/internal/lib/dirtree"
	"cube/internal/lib/signal"
	"cube/internal/protocol/rpc"
)

// A rehearsal's volumes are in Config.Rehearsals, in a directory for each allocation. See api.RehearsalVolumes.

func (s *Service) rehearsalDir(id api.ID) string {
	return filepath.Join(s.cfg.Rehearsals, strconv.FormatUint(uint64(id), 10))
}

// restoreRehearsal gives a rehearsal one of its backups.
func (s *Service) restoreRehearsal(ctx context.Context, o rpc.RestoreOrder, fill volumestore.FillFunc) error {
	id := o.Change.Rehearsal
	if s.cfg.Rehearsals == "" {
		return api.Errorf(api.CodeNotSupported, "node %s has no data directory", s.cfg.NodeName)
	}
	if err := s.awaitRehearsal(ctx, id); err != nil {
		return err
	}
	if err := volumestore.RestoreScratch(s.rehearsalDir(id), o, fill); err != nil {
		return err
	}
	return s.cfg.Runner.PostAndWait(ctx, func(r *runner.Loop) {
		if a := r.Allocation(id); a != nil {
			s.rehearsed[id] = append(s.rehearsed[id], o.Change.Name)
			r.MarkDirty(a)
		}
	})
}

// awaitRehearsal waits until the node has the allocation, or until ctx is done. The leader's order may arrive before
// the node's assignment.
func (s *Service) awaitRehearsal(ctx context.Context, id api.ID) error {
	for {
		var changed <-chan struct{}
		err := s.cfg.Runner.PostAndWait(ctx, func(r *runner.Loop) {
			if r.Allocation(id) == nil {
				changed = r.Watch(id)
			}
		})
		if err != nil || changed == nil {
			return err
		}
		if !signal.Wait(ctx, changed, time.Time{}) {
			return ctx.Err()
		}
	}
}

// hasAllBackups returns false while a rehearsal waits for a backup.
func (s *Service) hasAllBackups(r *runner.Loop, a *instance.Allocation) bool {
	v := r.Job(a).Rehearsal()
	if v == nil {
		return true
	}
	for _, name := range v.Restored {
		if !slices.Contains(s.rehearsed[a.ID()], name) {
			return false
		}
	}
	return true
}

// PrepareRehearsal creates the volumes of a rehearsal that have no backup, and applies their seeds.
func (s *Service) PrepareRehearsal(ctx context.Context, r *launch.Request, images driver.ImageSource) error {
	volumes := r.Job.Rehearsal()
	if volumes == nil {
		return nil
	}
	for _, request := range api.VolumeClaims(volumes.Mounts) {
		if slices.Contains(volumes.Restored, request.Source) {
			continue
		}
		dir := filepath.Join(s.rehearsalDir(r.Main.ID), request.Source)
		if err := createForRehearsal(ctx, dir, seedSource{r, request, images}); err != nil {
			return fmt.Errorf("volume %s: %w", request.Source, errors.Join(err, os.RemoveAll(dir)))
		}
	}
	return nil
}

func createForRehearsal(ctx context.Context, dir string, source seedSource) error {
	if _, err := os.Stat(dir); err == nil { // A hook has started before.
		return nil
	}
	if err := os.MkdirAll(dir, 0o711); err != nil {
		return err
	}
	if !source.volume.Seeded() {
		return os.Chmod(dir, 0o777) // Containers can run as any user.
	}
	l, err := source.Listing(ctx)
	if err != nil {
		return err
	}
	return volumestore.WriteSeed(ctx, dir, l, source)
}

// RehearsalMounts returns the mounts of a rehearsal, and nil for any other instance.
func (s *Service) RehearsalMounts(r *launch.Request) (mounts []driver.Volume) {
	if r.Job.Rehearsal() == nil {
		return nil
	}
	for _, v := range r.Job.Rehearsal().Mounts {
		mounts = append(mounts, unlistedMount(v, filepath.Join(s.rehearsalDir(r.Main.ID), v.Source)))
	}
	return mounts
}

// SweepRehearsals begins to delete the volumes of the rehearsals that have ended. It goes by what is on the disk, so it
// also finds those from before a crash.
func (s *Service) SweepRehearsals(ctx context.Context) {
	entries, _ := os.ReadDir(s.cfg.Rehearsals) // The directory is missing until the first rehearsal.
	if len(entries) == 0 || !s.sweeping.TryLock() {
		return
	}
	s.running.Go(func() {
		defer s.sweeping.Unlock()
		for _, e := range entries {
			id, err := strconv.ParseUint(e.Name(), 10, 64)
			if err != nil || !s.hasEnded(ctx, api.ID(id)) {
				continue
			}
			if err := dirtree.Remove(s.rehearsalDir(api.ID(id))); err != nil {
				s.cfg.Log.Warn("failed to delete the volumes of a rehearsal, will retry", "error", err)
			}
		}
	})
}

func (s *Service) hasEnded(ctx context.Context, id api.ID) bool {
	ended := false
	err := s.cfg.Runner.PostAndWait(ctx, func(r *runner.Loop) {
		a := r.Allocation(id)
		ended = a == nil || a.Ended()
	})
	return err == nil && ended
}
