package recovery

import (
	"context"
	"slices"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/lib/signal"
	"cube/internal/model"
)

const (
	imageInterval = time.Minute
	// maxImageNodes bounds the search for a node with a job's images. Nobody loads one by hand on more.
	maxImageNodes = 8
)

// watchImages finds the jobs with failover whose images only their own node has.
func (s *Service) watchImages(ctx context.Context) error {
	for {
		changed := s.replica.Watch(fsm.WatchKey{Table: fsm.TableVolumes})
		state, missing := s.replica.Snapshot(), map[[2]string]string{}
		for _, l := range state.Leases() {
			j := state.FailoverJob(l.NodeID, l.Volume)
			if j == nil {
				continue
			}
			if _, known := missing[[2]string{l.NodeID, j.Name}]; !known {
				instances := state.VolumeSetOf(state.VolumeAt(l.NodeID, l.Volume)).Instances
				missing[[2]string{l.NodeID, j.Name}] = s.imageOnlyOn(ctx, state, l.NodeID, instances)
			}
		}
		s.lonelyImages.Store(&missing)
		var due time.Time
		if len(missing) > 0 { // Nothing tells the servers that somebody has loaded an image.
			changed, due = nil, time.Now().Add(imageInterval)
		}
		signal.Wait(ctx, changed, due)
		if ctx.Err() != nil {
			return nil
		}
	}
}

func (s *Service) imageOnlyOn(ctx context.Context, state *fsm.Snapshot, node string,
	instances []model.TaskOfJob) (image string) {
	if !slices.ContainsFunc(instances, func(i model.TaskOfJob) bool { return i.Job.NeedsLocalImage(i.Task) }) {
		return ""
	}
	others := slices.DeleteFunc(state.FindNodes(""), func(n *api.Node) bool { return n.ID == node || !n.Ready() })
	for _, n := range others[:min(len(others), maxImageNodes)] {
		image = s.volumes.MissingImage(ctx, n, instances)
		if image == "" {
			break
		}
	}
	return image
}
