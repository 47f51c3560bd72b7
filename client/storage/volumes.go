package storage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"cube/api"
	"cube/client/core/instance"
	"cube/client/core/launch"
	"cube/client/core/runner"
	"cube/client/storage/volumetar"
	"cube/internal/lib/seed"
	"cube/internal/lib/signal"
	"cube/internal/model"
)

// Volume performs one step of a volume create, move or delete operation on this node; see rpc.Worker. Before returning,
// it triggers a re-registration to publish the updated volumes.
func (s *Service) Volume(ctx context.Context, change model.VolumeChange) (*model.VolumeDone, error) {
	if s.cfg.Volumes == nil {
		return nil, api.Errorf(api.CodeNotSupported, "node %s does not support creating volumes", s.cfg.NodeName)
	}
	switch change.Step {
	case model.VolumeCheckSeed:
		return s.checkSeed(ctx, change)
	case model.VolumeLead, model.VolumeFollow, model.VolumePromote, model.VolumeDismiss:
		return s.changeStandby(ctx, change)
	case model.VolumeCompare:
		v := s.cfg.Node.Describe().Volume(change.Name)
		same := v != nil && v.ID == change.Copy && s.cfg.Volumes.IsUnchanged(ctx, v.Path, change.Request)
		return &model.VolumeDone{Unchanged: same}, nil
	case model.VolumeLook:
		return s.inspectSubpath(change.Name, change.Subpath)
	case model.VolumeLookAtHost:
		file, _ := filepath.EvalSymlinks(change.Subpath) // What doesn't exist is no database.
		return &model.VolumeDone{IsSQLite: seed.IsSQLite(filepath.Dir(file), filepath.Base(file))}, nil
	case model.VolumeMake, model.VolumeAccept:
		if err := s.checkNameUnmounted(ctx, change.Name); err != nil {
			return nil, err
		}
	case model.VolumeWithdraw, model.VolumeRemove, model.VolumeRetire, model.VolumeInstall, model.VolumeMarkReplaced:
		s.awaitOrphansUsing(ctx, change.Name)
		if err := s.checkVolumeUnused(ctx, change.Name); err != nil {
			return nil, err
		}
	case model.VolumeRenew: // An orphan that waits for the volume would start on it.
		s.awaitOrphansUsing(ctx, change.Name)
	}
	defer s.registerVolumes() // Re-register even on error, because the change may have been partly applied.
	done, err := s.cfg.Volumes.Change(change)
	if done != nil && done.NeedsStop {
		done.NeedsStop = s.checkVolumeUnused(ctx, change.Name) != nil
	}
	return done, err
}

// inspectSubpath performs model.VolumeLook. It follows no link out of the volume.
func (s *Service) inspectSubpath(name, subpath string) (*model.VolumeDone, error) {
	v := s.cfg.Node.Describe().Volume(name)
	if v == nil {
		return nil, api.Errorf(api.CodeNotFound, "volume %.80s is not available", name)
	}
	root, err := os.OpenRoot(v.Path)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	info, err := root.Stat(subpath)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return &model.VolumeDone{}, nil
	case err != nil:
		return nil, err
	case !info.IsDir():
		return &model.VolumeDone{IsFile: info.Size() > 0, IsSQLite: seed.IsSQLite(v.Path, subpath)}, nil
	}
	dir, err := root.OpenFile(subpath, os.O_RDONLY|syscall.O_DIRECTORY, 0) // A pipe in its place would block.
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	_, err = dir.Readdirnames(1)
	return &model.VolumeDone{HasFiles: !errors.Is(err, io.EOF)}, nil
}

// SendVolume implements rpc.Worker.
func (s *Service) SendVolume(ctx context.Context, name string) (io.ReadCloser, error) {
	s.awaitOrphansUsing(ctx, name)
	if err := s.checkVolumeUnused(ctx, name); err != nil {
		return nil, err
	}
	s.registerVolumes() // Check the path again before reading from it.
	v := s.cfg.Node.Describe().Volume(name)
	if v == nil || v.System {
		return nil, api.Errorf(api.CodeNotFound, "volume %.80q does not exist on node %s or cannot be moved", name,
			s.cfg.NodeName)
	}
	if err := s.cfg.Volumes.AdmitSend(name); err != nil {
		s.registerVolumes()
		return nil, err
	}
	s.transfers.Add(1)
	in, out := io.Pipe()
	s.running.Go(func() {
		defer s.transfers.Add(-1)
		out.CloseWithError(volumetar.Pack(ctx, out, v.Path)) // never fails
	})
	return in, nil
}

// ReceiveVolume implements rpc.Worker.
func (s *Service) ReceiveVolume(ctx context.Context, change model.VolumeChange, data io.Reader) error {
	if change.Import {
		return s.importVolume(ctx, change, data)
	}
	if s.cfg.Volumes == nil {
		return api.Errorf(api.CodeNotSupported, "node %s does not support creating volumes", s.cfg.NodeName)
	}
	if err := s.checkNameUnmounted(ctx, change.Name); err != nil {
		return err
	}
	s.transfers.Add(1)
	defer s.transfers.Add(-1)
	defer s.registerVolumes()
	return s.cfg.Volumes.Receive(change, data)
}

func (s *Service) registerVolumes() {
	s.cfg.Node.FingerprintVolumes()
	s.cfg.Node.Update()
	s.cfg.Register(s.cfg.Node.Describe())
}

// CheckMounted looks at a task's shared directories before it starts, because one may have just been unmounted. It
// may soon be mounted again, so the error is not a permanent failure.
func (s *Service) CheckMounted(t *api.Task) error {
	if len(t.SharedMounts) > 0 {
		s.registerVolumes()
	}
	for _, m := range t.SharedMounts {
		n := s.cfg.Node.Describe()
		if d := n.SharedDirectory(m.Source); d != nil && d.Unavailable {
			return fmt.Errorf("shared directory %s is unmounted or unusable: see 'cube node status %s'", d.Name, n.Name)
		}
	}
	return nil
}

// CreateVolumes creates the task's own volumes if the node doesn't have them yet. It fails instead if such a volume has
// disappeared, because a program that finds an empty directory starts over and looks healthy.
func (s *Service) CreateVolumes(j *api.Job, t *api.Task, a *instance.State) error {
	for _, v := range t.Volumes {
		if !v.CreatesIfMissing() || s.cfg.Volumes == nil || s.cfg.Node.Describe().Volume(v.Source) != nil {
			continue
		}
		if !a.EverStarted() && !slices.Contains(a.HadVolumes, v.Source) {
			err := s.cfg.Volumes.CreateOnce(model.VolumeChange{Name: v.Source, By: "Cube", Label: v.Label(j),
				Namespaces: api.NamespaceList{j.Namespace()}})
			if err != nil {
				return fmt.Errorf("volume %s: %w", v.Source, err)
			}
		}
		s.registerVolumes()
		if n := s.cfg.Node.Describe(); n.Volume(v.Source) == nil {
			advice := "stop the job and run 'cube volume release"
			if v.Backup != nil {
				restore := "restore"
				if len(v.Backup.Command) > 0 {
					restore = "backup get"
				}
				advice = fmt.Sprintf("run 'cube volume %s %s latest'. To start empty, %s", restore, v.Source, advice)
			}
			if j.BacksUpByDefault(v.Source) {
				advice = fmt.Sprintf("see 'cube volume backup list %s'. To start empty, %s", v.Source, advice)
			}
			if j.Type.EveryNode() {
				advice = "run 'cube volume create"
			}
			return fmt.Errorf("volume %s has disappeared from the node. If its data is permanently lost, %s -node %s %s'", v.Source, advice, n.Name, api.QualifiedName(j.Namespace(), v.Source))
		}
	}
	return nil
}

// AdmitVolumeData refuses to start a program on a volume that no longer has its data. Only an instance's first
// container counts, because a hook may well empty a volume for the program that follows it.
func (s *Service) AdmitVolumeData(r *launch.Request, t *api.Task) error {
	first := !r.Main.EverStarted()
	restart := r.Instance.Ref() == r.Main.Ref() && r.Main.Status.StartedAt != 0
	beginsRun := first || restart
	if s.cfg.Volumes == nil || !beginsRun {
		return nil
	}
	var refusal error
	for _, v := range t.Volumes { // The servers must learn about all of them, or one could be moved as if it had data.
		machinesOwn := r.Job.Type.EveryNode() && !v.CreatesIfMissing()
		if v.Reads() || machinesOwn {
			continue
		}
		err := s.cfg.Volumes.AdmitStart(v.Source, r.Job.ForSlot(v.Slot).BacksUp(v.Source))
		if err == nil && (r.Job.IsDatabase(t.Name) || r.Job.OneOff != nil) && v.OneWriter() {
			err = s.cfg.Volumes.ClearForeignSettings(v.Source)
		}
		refusal = cmp.Or(refusal, err)
	}
	if refusal != nil {
		s.registerVolumes()
	}
	return refusal
}

// reportAfterStop lets the servers know at once whether the volumes of a writer that has stopped have data.
func (s *Service) reportAfterStop(r *runner.Loop, a *instance.Allocation) func(stop func()) {
	if t := r.Task(a); t == nil || len(t.Volumes) == 0 || !t.KeepsData() {
		return nil
	}
	return func(stop func()) {
		stop()
		s.registerVolumes()
	}
}

// checkNameUnmounted prevents a new volume from reusing the name of a removed volume that is still mounted. Otherwise,
// the servers would mistake the mounted host directory for the new volume and let users without api.CapHost run
// commands in the instance.
func (s *Service) checkNameUnmounted(ctx context.Context, name string) error {
	if s.cfg.Node.Describe().Volume(name) != nil {
		return nil // Let the store decide whether this is a retry or a name conflict.
	}
	started := func(a *instance.Allocation) bool {
		return a.Stage() != instance.StagePending && !a.Ended()
	}
	user, err := s.findUser(ctx, name, func(a *instance.Allocation) bool {
		return slices.ContainsFunc(a.Containers(), started)
	})
	if err != nil || user == "" {
		return err
	}
	// Don't name the instance, which may belong to another namespace.
	return api.Errorf(api.CodeConflict,
		"an instance is still using a previous volume named %s: stop the instance or choose another name", name)
}

// orphanPoll is how often awaitOrphansUsing checks whether the orphans have ended.
const orphanPoll = 250 * time.Millisecond

// awaitOrphansUsing waits until no orphan uses the volume, or until ctx is done. An orphan is an instance that the
// servers don't know after a restore, so no command can stop it.
func (s *Service) awaitOrphansUsing(ctx context.Context, name string) {
	for {
		orphan, err := s.findUser(ctx, name, (*instance.Allocation).IsOrphan)
		if err != nil || orphan == "" {
			return
		}
		if !signal.Pause(ctx, orphanPoll) {
			return
		}
	}
}

func (s *Service) checkVolumeUnused(ctx context.Context, name string) error {
	user, err := s.findUser(ctx, name, func(*instance.Allocation) bool { return true })
	if err != nil || user == "" {
		return err
	}
	return api.Errorf(api.CodeConflict, "volume %s is in use by %s, which is still running on node %s", name, user,
		s.cfg.NodeName)
}

// findUser returns the name of a local instance that uses the volume and matches, or "" if there is none. An instance
// can still be running even though the servers consider it lost.
func (s *Service) findUser(ctx context.Context, name string, matches func(*instance.Allocation) bool) (string, error) {
	user := ""
	err := s.cfg.Runner.PostAndWait(ctx, func(r *runner.Loop) {
		for a := range r.Allocations() {
			if !a.Ended() && r.Task(a).Uses(name) && matches(a) {
				user = api.InstanceName(a.Job(), a.Task(), a.Slot())
				return
			}
		}
	})
	if err != nil {
		return "", err
	}
	return user, nil
}

// ReleaseHostPaths tells Config.HostPaths which volumes are no longer being written to.
func (s *Service) ReleaseHostPaths(ctx context.Context) {
	if s.cfg.HostPaths == nil {
		return
	}
	err := s.cfg.HostPaths.Release(func(volume string) bool {
		inUse := false
		err := s.cfg.Runner.PostAndWait(ctx, func(r *runner.Loop) { inUse = mayWriteTo(r, volume) })
		return err != nil || inUse
	})
	if err != nil {
		s.cfg.Log.Debug("failed to release volume paths, will retry", "error", err)
	}
}

// mayWriteTo reports whether a local instance may have write access to the volume. After an agent restart, it returns
// true until the client knows all instances and their tasks.
func mayWriteTo(r *runner.Loop, volume string) bool {
	if !r.KnowsAllInstances() {
		return true
	}
	for a := range r.Allocations() {
		if r.WritesTo(a, volume) {
			return true
		}
	}
	return false
}
