package storage

import (
	"context"

	"cube/api"
	"cube/client/core/launch"
	"cube/client/core/runner"
	"cube/client/driver"
	"cube/internal/model"
)

// changeStandby performs the steps that have a model.StandbyOrder.
func (s *Service) changeStandby(ctx context.Context, c model.VolumeChange) (*model.VolumeDone, error) {
	switch c.Step {
	case model.VolumeLead, model.VolumeFollow:
		if c.Standby.Number.Incarnation != s.cfg.Node.Describe().Incarnation {
			return nil, api.Errorf(api.CodeBusy, "the order is from before the agent's start")
		}
		return s.cfg.Volumes.ChangeStandby(c)
	case model.VolumeDismiss:
		inUse := false
		err := s.cfg.Runner.PostAndWait(ctx, func(r *runner.Loop) { inUse = usesStandby(r, c.Copy) })
		if err != nil || inUse {
			return nil, api.Errorf(api.CodeBusy, "the standby is still running")
		}
	}
	defer s.registerVolumes()
	return s.cfg.Volumes.ChangeStandby(c)
}

func usesStandby(r *runner.Loop, id string) bool {
	for a := range r.Allocations() {
		if run := r.Job(a).StandbyRun(); run != nil && run.ID == id && !a.Ended() {
			return true
		}
	}
	return !r.KnowsAllInstances()
}

// StandbyMounts returns the mounts of a standby, and nil for any other instance.
func (s *Service) StandbyMounts(r *launch.Request) (mounts []driver.Volume, _ error) {
	run := r.Job.StandbyRun()
	if run == nil || s.cfg.Volumes == nil {
		return nil, nil
	}
	dir, err := s.cfg.Volumes.OpenStandby(run)
	if err != nil {
		return nil, err
	}
	s.registerVolumes()
	for _, v := range run.Mounts {
		mounts = append(mounts, unlistedMount(v, dir))
	}
	return mounts, nil
}

// unlistedMount mounts a directory in place of one of the node's volumes.
func unlistedMount(v api.VolumeRequest, dir string) driver.Volume {
	return driver.Volume{Name: v.Name, Path: dir, Destination: v.Destination, ReadOnly: v.Reads(), Source: v.Source,
		Subpath: v.MountedPath(), NoCopy: !v.CopiesImage(), Own: true}
}
