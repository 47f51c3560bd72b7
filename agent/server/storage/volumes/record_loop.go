package volumes

import (
	"context"
	"slices"
	"time"

	"cube/agent/server/core/loop"
	"cube/api"
	"cube/fsm"
	"cube/internal/model"
)

// recordLoop tells nodes who owns their copies, and which copies have been replaced. If only the servers knew, a
// restore of the cluster could bring an old copy back into use. It also puts former primaries into the trash.
type recordLoop struct {
	loop.State
	Worker workerFunc
}

// Run blocks until ctx is done.
func (l *recordLoop) Run(ctx context.Context) error {
	return loop.Run(ctx, l.Now, func(time.Time) (loop.Wakeup, error) {
		next := loop.Wakeup{Changes: [4]<-chan struct{}{l.Watch(fsm.TableVolumes)}, Pause: loop.MigrationInterval}
		s := l.Machine.Snapshot()
		for _, v := range s.Volumes() {
			for _, c := range v.Copies {
				if step := missingStep(s, &v, c); step != "" {
					l.sendChange(ctx, c.NodeID,
						model.VolumeChange{Step: step, Name: v.Name, Copy: c.ID, Label: v.VolumeLabel})
					next.At = l.Now().Add(copyInterval)
				}
			}
		}
		return next, nil
	})
}

// missingStep returns what a node has yet to record about a copy, or "".
func missingStep(s *fsm.Snapshot, v *api.Volume, c api.Copy) model.VolumeStep {
	n := s.Node(c.NodeID)
	if n == nil || n.Status == api.NodeDown || n.Restored {
		return ""
	}
	if c.ID == "" || slices.Contains(n.MovingVolumes, v.Name) {
		return ""
	}
	found := n.Volume(v.Name)
	if found == nil {
		return ""
	}
	switch {
	case c.State == api.CopyReplaced && !found.MarkedReplaced:
		return model.VolumeMarkReplaced
	case c.State == api.CopyReplaced && s.IsFormerPrimary(c) && !s.Held():
		return model.VolumeRetire
	case c.State == api.CopyCurrent && found.Label != v.VolumeLabel:
		return model.VolumeRelabel
	}
	return ""
}

func (l *recordLoop) sendChange(ctx context.Context, node string, c model.VolumeChange) {
	ctx, cancel := context.WithTimeout(ctx, copyCallTimeout)
	defer cancel()
	if _, err := l.Worker.change(ctx, node, c); err != nil {
		l.Logger.Debug("failed to update the record of a volume, will retry", "volume", c.Name, "error", err)
	}
}
