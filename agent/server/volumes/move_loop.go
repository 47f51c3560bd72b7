package volumes

import (
	"context"
	"sync"
	"time"

	"cube/agent/server/loop"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/rpc"
	"cube/internal/lib/signal"
)

const (
	// copyInterval is how often an unreachable node is retried and how often copy progress is updated.
	copyInterval = time.Second
	// copyAttempts is the maximum number of attempts to copy a volume. It allows about a minute for an agent or server
	// to restart.
	copyAttempts = 60
	// copyCallTimeout is the timeout for querying a node's copy progress.
	copyCallTimeout = 10 * time.Second
)

// moveLoop moves volumes between nodes, streaming the data from source to destination through the leader. Every step
// is idempotent, so a new leader resumes a move by restarting the current stage.
type moveLoop struct {
	loop.State
	Worker  func(node string) (rpc.Worker, error)
	Backups BackupSender
}

// Run starts a goroutine for each move. It blocks until ctx is done and all of the goroutines have exited.
func (v *moveLoop) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	var started map[string]bool
	return loop.Run(ctx, v.Now, func(time.Time) (loop.Wakeup, error) {
		changed, open := v.Watch(fsm.TableVolumes), map[string]bool{}
		for _, m := range v.Machine.Snapshot().VolumeMoves() {
			if open[m.ID] = !m.Ended(); open[m.ID] && !started[m.ID] {
				running.Go(func() { v.drive(ctx, m.ID) })
			}
		}
		started = open
		return loop.Wakeup{Changes: [4]<-chan struct{}{changed}}, nil
	})
}

// drive advances the move step by step until it completes or fails.
func (v *moveLoop) drive(ctx context.Context, id string) {
	for failures, pause := 0, time.Duration(0); signal.Pause(ctx, pause); {
		s := v.Machine.Snapshot()
		m := s.VolumeMove(id)
		if m == nil || m.Ended() {
			return
		}
		pause = loop.MigrationInterval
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

func (v *moveLoop) step(ctx context.Context, s *fsm.Snapshot, m *api.VolumeMove) error {
	displaced := v.checkDisplaced(s, m)
	switch lost := lostNode(s, m); {
	case m.Stage == api.MoveSwitched && m.Backup != nil:
		return v.install(ctx, m, s.Node(m.To))
	case m.Stage == api.MoveSwitched:
		return v.cleanUp(ctx, m, s.Node(m.From), api.VolumeRetire, api.MoveComplete)
	case m.Stage == api.MoveReverting:
		return v.cleanUp(ctx, m, s.Node(m.To), api.VolumeDiscard, api.MoveFailed)
	case lost != "":
		v.advance(m, fsm.AdvanceVolumeMove{Stage: api.MoveReverting, Failure: lost})
		return nil
	case displaced != nil:
		return displaced
	case m.Stage == api.MoveChecking:
		return v.checkBackup(ctx, s, m)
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
		return nil // Wait for the destination node to register the copied volume.
	}
	v.advance(m, fsm.AdvanceVolumeMove{Stage: api.MoveSwitched, Copied: done.Total, Total: done.Total})
	return nil
}

// advance commits the transition to the next stage. If the move isn't ready yet, the transition is retried on the next
// step.
func (v *moveLoop) advance(m *api.VolumeMove, c fsm.AdvanceVolumeMove) {
	if !v.Machine.Snapshot().VolumeMoveMayAdvance(m, c.Stage) {
		return
	}
	c.ID = m.ID
	if err := v.Apply(&c); err != nil {
		v.Logger.Debug("failed to update volume move", "volume", m.Volume.Name, "error", err)
	}
}

// lostNode returns a failure reason if the source or destination node is down or has been removed.
func lostNode(s *fsm.Snapshot, m *api.VolumeMove) api.Reason {
	if n := s.Node(m.From); m.Backup == nil && (n == nil || n.Status == api.NodeDown) {
		return api.NewReason(api.ReasonVolumeNodeLost, m.FromName)
	}
	if n := s.Node(m.To); n == nil || n.Status == api.NodeDown {
		return api.NewReason(api.ReasonVolumeNodeLost, m.ToName)
	}
	return ""
}

func changeFor(m *api.VolumeMove, step api.VolumeStep) api.VolumeChange {
	c := api.VolumeChange{Step: step, Name: m.Volume.Name, Access: m.Volume.Access(), By: m.By, Request: m.ID,
		Namespaces: m.Volume.Namespaces}
	if made := m.Volume.Made; made != nil && m.Backup == nil {
		c.By, c.Created = made.By, made.At
	}
	return c
}

func (v *moveLoop) progress(ctx context.Context, m *api.VolumeMove) (*api.VolumeDone, error) {
	to, err := v.Worker(m.To)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, copyCallTimeout)
	defer cancel()
	return to.Volume(ctx, changeFor(m, api.VolumeProgress))
}

// watch records the move's progress until stop is called. Its context ends if the move is canceled or a node is lost.
func (v *moveLoop) watch(ctx context.Context, m *api.VolumeMove) (_ context.Context, stop func()) {
	var watching sync.WaitGroup
	ctx, cancel := context.WithCancel(ctx)
	watching.Go(func() {
		defer cancel()
		for signal.Pause(ctx, copyInterval) {
			s := v.Machine.Snapshot()
			now := s.VolumeMove(m.ID)
			if now == nil || !now.Undecided() || lostNode(s, m) != "" {
				return
			}
			if done, err := v.progress(ctx, m); err == nil && done.Copied != now.Copied {
				v.advance(now, fsm.AdvanceVolumeMove{Stage: m.Stage, Copied: done.Copied, Total: done.Total})
			}
		}
	})
	return ctx, func() { cancel(); watching.Wait() }
}

// copy makes a single attempt to copy the data.
func (v *moveLoop) copy(ctx context.Context, m *api.VolumeMove) error {
	ctx, stop := v.watch(ctx, m)
	defer stop()
	to, err := v.Worker(m.To)
	if err != nil {
		return err
	}
	if m.Backup != nil {
		return v.Backups.SendBackup(ctx, m, to, changeFor(m, api.VolumeMake))
	}
	from, err := v.Worker(m.From)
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

// cleanUp deletes the unused copy of the data from n and finishes the move. If n is down, its copy stays locked until
// the node reconnects or is removed.
func (v *moveLoop) cleanUp(ctx context.Context, m *api.VolumeMove, n *api.Node, step api.VolumeStep,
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
			return nil // Keep the volume locked until the node re-registers without it.
		}
	}
	v.advance(m, fsm.AdvanceVolumeMove{Stage: end})
	return nil
}

// checkDisplaced fails a restore that would take the place of data that the user didn't know about.
func (v *moveLoop) checkDisplaced(s *fsm.Snapshot, m *api.VolumeMove) error {
	if m.Backup == nil {
		return nil
	}
	if err := s.CheckSlotUnmoved(m); err != nil || m.Backup.Replace || m.From == m.To {
		return err
	}
	if _, err := v.Worker(m.From); err != nil {
		return nil // The move can't advance until the node is marked as down.
	}
	return s.CheckNoLiveData(m.From, m.Volume.Name)
}

// checkBackup lets a restore stop the instances once the backup has proved readable. The node normally proves that by
// copying it. If it can't while the volume is in use, the leader reads the backup.
func (v *moveLoop) checkBackup(ctx context.Context, s *fsm.Snapshot, m *api.VolumeMove) error {
	done, err := v.progress(ctx, m)
	switch {
	case err != nil:
		return err
	case done.Received && m.Copied < done.Total:
		v.advance(m, fsm.AdvanceVolumeMove{Stage: m.Stage, Copied: done.Total, Total: done.Total})
	case done.Received:
	case !done.NeedsStop:
		return v.copy(ctx, m)
	case !s.VolumeMoveMayAdvance(m, api.MoveStopping):
		return nil
	default:
		ctx, stop := v.watch(ctx, m)
		defer stop()
		if err := v.Backups.CheckBackup(ctx, m); err != nil {
			return err
		}
	}
	v.advance(m, fsm.AdvanceVolumeMove{Stage: api.MoveStopping})
	return nil
}

// install puts the restored files in place and finishes the move. If n is down, the volume stays locked until the node
// reconnects or is removed.
func (v *moveLoop) install(ctx context.Context, m *api.VolumeMove, n *api.Node) error {
	if n != nil {
		worker, err := v.Worker(n.ID)
		if err != nil {
			return err
		}
		if _, err := worker.Volume(ctx, changeFor(m, api.VolumeInstall)); err != nil {
			return err
		}
	}
	v.advance(m, fsm.AdvanceVolumeMove{Stage: api.MoveComplete})
	return nil
}
