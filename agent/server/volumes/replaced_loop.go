package volumes

import (
	"context"
	"slices"
	"time"

	"cube/agent/server/loop"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/model"
	"cube/internal/lib/rpc"
)

// replacedLoop tells nodes which of their copies have been replaced. If only the servers knew, a restore of the cluster
// could bring such a copy back into use.
type replacedLoop struct {
	loop.State
	Worker func(node string) (rpc.Worker, error)
}

// Run blocks until ctx is done.
func (l *replacedLoop) Run(ctx context.Context) error {
	return loop.Run(ctx, l.Now, func(time.Time) (loop.Wakeup, error) {
		next := loop.Wakeup{Changes: [4]<-chan struct{}{l.Watch(fsm.TableVolumes)}, Pause: loop.MigrationInterval}
		s := l.Machine.Snapshot()
		if len(s.ReplacedCopies()) == 0 {
			return next, nil
		}
		for n := range s.Nodes() {
			for _, name := range n.ReplacedVolumes {
				v := n.Volume(name)
				if v != nil && !v.Replaced && n.Status != api.NodeDown && !slices.Contains(n.MovingVolumes, name) {
					l.tell(ctx, n, v)
					next.At = l.Now().Add(copyInterval)
				}
			}
		}
		return next, nil
	})
}

func (l *replacedLoop) tell(ctx context.Context, n *api.Node, v *api.NodeVolume) {
	ctx, cancel := context.WithTimeout(ctx, copyCallTimeout)
	defer cancel()
	worker, err := l.Worker(n.ID)
	if err == nil {
		_, err = worker.Volume(ctx, model.VolumeChange{Step: model.VolumeMarkReplaced, Name: v.Name, Copy: v.ID})
	}
	if err != nil {
		l.Logger.Debug("failed to mark a volume as replaced, will retry", "volume", v.Name, "error", err)
	}
}
