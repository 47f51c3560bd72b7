package loops

import (
	"context"
	"sync"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/signal"
)

const (
	// copyInterval is the time between two attempts to reach a node, and between two updates of a copy's progress.
	copyInterval = time.Second
	// copyAttempts limits how often a copy is tried. It gives an agent or a server about a minute to restart.
	copyAttempts = 60
	// copyCallTimeout limits how long a node may take to report its progress.
	copyCallTimeout = 10 * time.Second
)

// VolumeMoves carries out the moves of volumes. The data is streamed from the old node through the leader to the new
// node. Each step can be repeated, so a new leader continues a move by starting its current stage again.
type VolumeMoves struct {
	State
	Worker func(node string) (api.Worker, error)
}

// Run starts a goroutine for each move. It returns when ctx ends and these goroutines have returned.
func (v *VolumeMoves) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	var started map[string]bool
	return run(ctx, v.Now, func(time.Time) (wakeup, error) {
		changed, open := v.watch(fsm.TableVolumes), map[string]bool{}
		for _, m := range v.Machine.Snapshot().VolumeMoves() {
			if open[m.ID] = !m.Ended(); open[m.ID] && !started[m.ID] {
				running.Go(func() { v.drive(ctx, m.ID) })
			}
		}
		started = open
		return wakeup{changes: [4]<-chan struct{}{changed}}, nil
	})
}

// drive takes one step after another until the move has ended.
func (v *VolumeMoves) drive(ctx context.Context, id string) {
	for failures, pause := 0, time.Duration(0); signal.Pause(ctx, pause); {
		s := v.Machine.Snapshot()
		m := s.VolumeMove(id)
		if m == nil || m.Ended() {
			return
		}
		pause = migrationInterval
		err := v.step(ctx, s, m)
		if err == nil || ctx.Err() != nil {
			continue
		}
		pause = copyInterval
		if failures++; failures%copyAttempts == 1 {
			v.Logger.Warn("failed to move volume", "volume", m.Volume.Name, "stage", m.Stage, "error", err)
		}
		temporary := api.CodeOf(err) != api.CodeConflict && api.CodeOf(err) != api.CodeNotFound
		if m.Undecided() && (!temporary || failures >= copyAttempts) {
			v.advance(m, fsm.AdvanceVolumeMove{Stage: api.MoveReverting, Failure: api.TextReason(err.Error())})
		}
	}
}

func (v *VolumeMoves) step(ctx context.Context, s *fsm.Snapshot, m *api.VolumeMove) error {
	switch lost := lostNode(s, m); {
	case m.Stage == api.MoveSwitched:
		return v.cleanUp(ctx, m, s.Node(m.From), api.VolumeRetire, api.MoveComplete)
	case m.Stage == api.MoveReverting:
		return v.cleanUp(ctx, m, s.Node(m.To), api.VolumeDiscard, api.MoveFailed)
	case lost != "":
		v.advance(m, fsm.AdvanceVolumeMove{Stage: api.MoveReverting, Failure: lost})
		return nil
	case m.Stage == api.MoveStopping:
		v.advance(m, fsm.AdvanceVolumeMove{Stage: api.MoveCopying})
		return nil
	}
	done, err := v.progress(ctx, m)
	if err != nil {
		return err
	}
	if !done.Received {
		return v.copy(ctx, m)
	}
	if known := s.Node(m.To).Volume(m.Volume.Name); known == nil || !known.Same(done.Volume) {
		return nil // the node has not registered the copy yet
	}
	v.advance(m, fsm.AdvanceVolumeMove{Stage: api.MoveSwitched, Copied: done.Total, Total: done.Total})
	return nil
}

// advance commits the next stage if the move is ready for it. Otherwise, the next step tries again.
func (v *VolumeMoves) advance(m *api.VolumeMove, c fsm.AdvanceVolumeMove) {
	if !v.Machine.Snapshot().VolumeMoveMayAdvance(m, c.Stage) {
		return
	}
	c.ID = m.ID
	if err := v.Apply(&c); err != nil {
		v.Logger.Debug("failed to advance volume move", "volume", m.Volume.Name, "error", err)
	}
}

// lostNode returns a reason if one of the move's nodes is down or has been removed.
func lostNode(s *fsm.Snapshot, m *api.VolumeMove) api.Reason {
	if n := s.Node(m.From); n == nil || n.Status == api.NodeDown {
		return api.NewReason(api.ReasonVolumeNodeLost, m.FromName)
	}
	if n := s.Node(m.To); n == nil || n.Status == api.NodeDown {
		return api.NewReason(api.ReasonVolumeNodeLost, m.ToName)
	}
	return ""
}

func changeFor(m *api.VolumeMove, step api.VolumeStep) api.VolumeChange {
	c := api.VolumeChange{Step: step, Name: m.Volume.Name, Access: m.Volume.Access(), By: m.By, Request: m.ID}
	if made := m.Volume.Made; made != nil {
		c.By, c.Created = made.By, made.At
	}
	return c
}

func (v *VolumeMoves) progress(ctx context.Context, m *api.VolumeMove) (*api.VolumeDone, error) {
	to, err := v.Worker(m.To)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, copyCallTimeout)
	defer cancel()
	return to.Volume(ctx, changeFor(m, api.VolumeProgress))
}

// copy makes one attempt to copy the data, and records its progress. It stops if the move is cancelled or a node is
// lost.
func (v *VolumeMoves) copy(ctx context.Context, m *api.VolumeMove) error {
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	watching.Go(func() {
		defer cancel()
		for signal.Pause(ctx, copyInterval) {
			s := v.Machine.Snapshot()
			now := s.VolumeMove(m.ID)
			if now == nil || !now.Undecided() || lostNode(s, m) != "" {
				return
			}
			if done, err := v.progress(ctx, m); err == nil && done.Copied != now.Copied {
				v.advance(now, fsm.AdvanceVolumeMove{Stage: api.MoveCopying, Copied: done.Copied, Total: done.Total})
			}
		}
	})
	from, err := v.Worker(m.From)
	if err != nil {
		return err
	}
	to, err := v.Worker(m.To)
	if err != nil {
		return err
	}
	data, err := from.SendVolume(ctx, m.Volume.Name)
	if err != nil {
		return err
	}
	defer data.Close()
	return to.ReceiveVolume(ctx, changeFor(m, api.VolumeMake), data)
}

// cleanUp deletes the data that tasks do not use, and ends the move. If the node is down, the volume stays locked there
// until the node is back or has been removed.
func (v *VolumeMoves) cleanUp(ctx context.Context, m *api.VolumeMove, n *api.Node, step api.VolumeStep,
	end api.VolumeMoveStage) error {
	if n != nil {
		if n.Status == api.NodeDown {
			return nil
		}
		worker, err := v.Worker(n.ID)
		if err != nil {
			return err
		}
		done, err := worker.Volume(ctx, changeFor(m, step))
		if err != nil {
			return err
		}
		if !done.Kept && n.Volume(m.Volume.Name) != nil {
			return nil // keep the lock until the node has registered without the volume
		}
	}
	v.advance(m, fsm.AdvanceVolumeMove{Stage: end})
	return nil
}
