package volumebackup

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"cube/agent/server/core/replica"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/signal"
	"cube/scheduler"
)

const (
	// maxDiskPercent is how full a rehearsal may make its node's disk.
	maxDiskPercent = 80
	// A rehearsal leaves a tenth of its node's memory free, or maxSpareMiB if that is less.
	maxSpareMiB = 1024
	// roomInterval is how often a rehearsal's node is measured. Nodes measure no more often than this.
	roomInterval = time.Second
	// roomTimeout ends a rehearsal whose node is too busy to answer.
	roomTimeout = 10 * time.Second
	// maxAsked is how many of the nodes with the most free memory are asked for room.
	maxAsked = 8
)

// restoredSize returns how many bytes the backups and their logs take on a node.
func (r *rehearsal) restoredSize(ctx context.Context) (size int64, _ error) {
	for _, m := range r.backups {
		log, err := m.openLog(ctx)
		if err != nil {
			return 0, err
		}
		size += m.Size
		if log != nil {
			size += int64(log.End - log.Start)
		}
	}
	return size, nil
}

// mustMakeWay reports whether real work needs the leader's bandwidth, or the place of a rehearsal in a quota. It also
// reports whether the job no longer asks for rehearsals.
func mustMakeWay(state *fsm.Snapshot, v fsm.BackedUpVolume) bool {
	if state.RehearsalInterval(v) == 0 {
		return true
	}
	copying := slices.ContainsFunc(state.VolumeMoves(), (*api.VolumeMove).Cancelable)
	if copying || state.VolumeData(v.NodeID, v.Volume).Lost {
		return true
	}
	namespace := api.RootNamespaceOf(v.Writer.Job)
	if quota := state.Quota(namespace); !quota.Limited() {
		return false
	}
	return slices.ContainsFunc(state.Waiting(api.EvalBlocked, math.MaxInt), func(e *api.Evaluation) bool {
		return api.RootNamespaceOf(e.Job) == namespace && state.Job(e.Job).Rehearsal() == nil
	})
}

// nodeWithRoom returns the ID of a node for a copy of the given size in bytes. It only takes the volume's own node if
// no other may run the task.
func (r *rehearsal) nodeWithRoom(ctx context.Context, home string, size int64) (string, error) {
	l, err := r.replica.CurrentLeadership()
	if err != nil {
		return "", err
	}
	state := r.replica.Snapshot()
	j := state.JobVersion(r.parent, r.order.Version)
	if j == nil {
		return "", obstacle(api.ObstacleWork)
	}
	t := j.Task(r.order.Task)
	allows := scheduler.Allows(j, t)
	nodes := slices.DeleteFunc(state.FindNodes(""), func(n *api.Node) bool {
		usable := n.Ready() && r.dispatcher.Reaches(n) && hasRestic(n) && allows(n)
		return !usable || (n.ID != home && j.NeedsLocalImage(t))
	})
	if len(nodes) > 1 {
		nodes = slices.DeleteFunc(nodes, func(n *api.Node) bool { return n.ID == home })
	}
	loads := r.dispatcher.Directory(l).Loads(time.Now())
	free := func(n *api.Node) int64 { return loads[n.ID].MemoryTotal - loads[n.ID].Memory }
	slices.SortStableFunc(nodes, func(a, b *api.Node) int { return cmp.Compare(free(b), free(a)) })

	var refusal error
	for _, n := range nodes[:min(len(nodes), maxAsked)] {
		err := r.checkRoom(ctx, n.ID, t.Resources.Memory, size>>20+1)
		if err == nil {
			return n.ID, nil
		}
		refusal = cmp.Or(refusal, err)
	}
	return "", cmp.Or[error](refusal, obstacle(api.ObstacleNoNode))
}

// checkRoom measures a node, and fails unless it can spare the given memory and disk space, in MiB.
func (r *rehearsal) checkRoom(ctx context.Context, node string, memory, disk int64) error {
	worker, err := r.dispatcher.WorkerOf(node)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, roomTimeout)
	defer cancel()
	load, err := worker.Stats(ctx)
	switch {
	case err != nil:
		return err
	case load.MemoryTotal-load.Memory-memory < min(load.MemoryTotal/10, maxSpareMiB):
		return obstacle(api.ObstacleMemory)
	case 100*(load.Disk+disk) >= maxDiskPercent*load.DiskTotal:
		return obstacle(api.ObstacleDisk)
	}
	return nil
}

// runWhileRoom runs the rehearsal, and ends it as soon as its node runs short or other work needs its place.
func (r *rehearsal) runWhileRoom(ctx context.Context, v fsm.BackedUpVolume) error {
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watching.Go(func() {
		for signal.Pause(ctx, roomInterval) {
			state := r.replica.Snapshot()
			if n := state.Node(r.order.NodeID); mustMakeWay(state, v) || (n != nil && n.Drain != nil) {
				cancel(obstacle(api.ObstacleWork))
			} else if err := r.checkRoom(ctx, r.order.NodeID, 0, 0); err != nil {
				cancel(err)
			}
		}
	})
	if err := r.run(ctx, replica.LoopOrigin("rehearsal")); err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	return nil
}
