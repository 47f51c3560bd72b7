package volumes

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"time"

	"cube/agent/server/core/loop"
	"cube/api"
	"cube/api/reason"
	"cube/fsm"
	"cube/internal/lib/signal"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
)

const (
	// copyInterval is how often an unreachable node is retried and how often copy progress is updated.
	copyInterval = time.Second
	// copyAttempts is how many attempts to copy a volume may fail without getting further than the earlier ones. It
	// allows about a minute for an agent or server to restart.
	copyAttempts = 60
	// copyCallTimeout is the timeout for querying a node's copy progress.
	copyCallTimeout = 10 * time.Second
)

// moveLoop moves volumes between nodes, streaming the data from source to destination through the leader. Every step
// is idempotent, so a new leader resumes a move by restarting the current stage.
type moveLoop struct {
	loop.State
	Worker  workerFunc
	Backups BackupSender
	Promote Promoter
	Uploads *uploads
}

// workerFunc returns the connection to a node.
type workerFunc func(node string) (rpc.Worker, error)

func (f workerFunc) change(ctx context.Context, node string, c model.VolumeChange) (*model.VolumeDone, error) {
	worker, err := f(node)
	if err != nil {
		return nil, err
	}
	return worker.Volume(ctx, c)
}

// Run starts a goroutine for each move. It blocks until ctx is done and all of the goroutines have exited.
func (v *moveLoop) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	var started map[string]bool
	return loop.Run(ctx, v.Now, func(time.Time) (loop.Wakeup, error) {
		changed, open := v.Watch(fsm.TableVolumes), map[string]bool{}
		for _, m := range v.Machine.Snapshot().VolumeMoves() {
			open[m.ID] = !m.Ended()
			if open[m.ID] && !started[m.ID] {
				running.Go(func() { v.drive(ctx, m.ID) })
			}
		}
		started = open
		return loop.Wakeup{Changes: [4]<-chan struct{}{changed}}, nil
	})
}

// drive advances the move step by step until it completes or fails.
func (v *moveLoop) drive(ctx context.Context, id string) {
	var furthest int64 // bytes
	var pause time.Duration
	failures := 0
	for signal.Pause(ctx, pause) {
		s := v.Machine.Snapshot()
		m := s.VolumeMove(id)
		if m == nil || m.Ended() {
			return
		}
		if m.Copied > furthest {
			furthest = m.Copied
			failures = 0
		}
		pause = loop.MigrationInterval
		err := v.step(ctx, s, m)
		if err == nil || ctx.Err() != nil {
			continue
		}
		pause = copyInterval
		failures++
		if failures%copyAttempts == 1 { // Log the first failure, and then about one a minute.
			v.Logger.Warn("failed to move volume", "volume", m.Volume.Name, "stage", m.Stage, "error", err)
		}
		temporary := api.CodeOf(err) != api.CodeConflict && api.CodeOf(err) != api.CodeNotFound
		giveUp := !temporary || failures >= copyAttempts
		if m.Cancelable() && giveUp {
			v.advance(m, fsm.AdvanceVolumeMove{Stage: api.MoveReverting, Failure: reason.FromText(err.Error())})
		}
	}
}

func (v *moveLoop) step(ctx context.Context, s *fsm.Snapshot, m *api.VolumeMove) error {
	var displaced error
	if m.IsRestore() {
		displaced = s.CheckDisplaced(m)
	}
	lost := lostNode(s, m)
	switch {
	case m.Stage == api.MoveSwitched && m.IsRestore():
		return v.install(ctx, s, m)
	case m.Stage == api.MoveSwitched:
		return v.retire(ctx, s, m)
	case m.Stage == api.MoveReverting:
		return v.cleanUp(ctx, m, s.Node(m.To), changeFor(m, model.VolumeDiscard), api.MoveFailed)
	case lost != "":
		v.advance(m, fsm.AdvanceVolumeMove{Stage: api.MoveReverting, Failure: lost})
		return nil
	case displaced != nil:
		return displaced
	case m.Stage == api.MoveChecking && !m.IsRestore():
		v.advance(m, fsm.AdvanceVolumeMove{Stage: api.MoveStopping})
		return nil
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
	lost := func(id string) bool {
		n := s.Node(id)
		return n == nil || n.Status == api.NodeDown
	}
	if !m.IsRestore() && m.Promotion == "" && lost(m.From) {
		return reason.VolumeNodeLost.New(m.FromName)
	}
	if lost(m.To) {
		return reason.VolumeNodeLost.New(m.ToName)
	}
	return ""
}

func changeFor(m *api.VolumeMove, step model.VolumeStep) model.VolumeChange {
	v := &m.Volume
	c := model.VolumeChange{Step: step, Name: v.Name, ReadOnly: v.ReadOnly, By: m.By, Request: m.ID,
		Namespaces: v.Namespaces, Replaces: m.Replaces, Chosen: m.StartedAt, Restore: v.Restore, Label: v.Label,
		Filled: v.Filled}
	c.Standby.Keep = m.Promotion != "" // If such a move fails, its copy may be all that is left.
	if len(m.Replaces) > 0 {
		c.Copy = m.Replaces[0]
	}
	if m.IsRestore() {
		c.Restore = m.ID
		c.NoUndo = m.Backup.NoUndo
		c.Overwrite = m.Backup.Replace
	} else if !v.IsConfigured() {
		c.By = v.Made.By
	}
	return c
}

func (v *moveLoop) progress(ctx context.Context, m *api.VolumeMove) (*model.VolumeDone, error) {
	ctx, cancel := context.WithTimeout(ctx, copyCallTimeout)
	defer cancel()
	done, err := v.Worker.change(ctx, m.To, changeFor(m, model.VolumeProgress))
	fromVolume := m.RestoresFrom(api.FromVolume)
	if err != nil || !fromVolume {
		return done, err
	}
	if done.Volume.ID != m.Backup.ID {
		return nil, api.Errorf(api.CodeConflict, "node %s no longer has copy %.8s", m.ToName, m.Backup.ID)
	}
	return &model.VolumeDone{Volume: done.Volume, Received: true}, nil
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
			undecided := now != nil && now.Cancelable()
			if !undecided || lostNode(s, m) != "" {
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
	if m.Promotion != "" {
		return v.Promote(ctx, changeFor(m, model.VolumePromote))
	}
	if m.IsImport() {
		return v.copyUpload(ctx, m, to)
	}
	if m.RestoresFrom(api.FromTrash) {
		order := rpc.RestoreOrder{Change: changeFor(m, model.VolumeMake), Trashed: m.Backup.ID, Size: m.Volume.Size}
		return to.RestoreVolume(ctx, order, http.NotFoundHandler())
	}
	if m.IsRestore() {
		return v.Backups.SendBackup(ctx, m, to, changeFor(m, model.VolumeMake))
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
	return to.ReceiveVolume(ctx, changeFor(m, model.VolumeMake), data)
}

// copyUpload passes a user's files on to the node. They only come once, so every error is final.
func (v *moveLoop) copyUpload(ctx context.Context, m *api.VolumeMove, to rpc.Worker) error {
	archive, err := v.Uploads.take(ctx, m.ID)
	if err != nil {
		return err
	}
	defer archive.Close()
	defer context.AfterFunc(ctx, func() { archive.Close() })()
	c := changeFor(m, model.VolumeMake)
	c.Import = true
	err = to.ReceiveVolume(ctx, c, archive)
	if err == nil {
		return nil
	}
	// Prefer the node's own error, which says more than that of the broken stream.
	if _, cause := v.progress(ctx, m); api.CodeOf(cause) == api.CodeConflict {
		return cause
	}
	return api.Errorf(api.CodeConflict, "%w", err)
}

// retire deletes the original of a moved volume, once the copy has recorded that it continues the data.
func (v *moveLoop) retire(ctx context.Context, s *fsm.Snapshot, m *api.VolumeMove) error {
	to, c := s.Node(m.To), changeFor(m, model.VolumeRetire)
	seemsUp := to != nil && to.Status != api.NodeDown
	if seemsUp && to.Volume(c.Name) != nil {
		// Without that record, the original goes to the trash, because it may be all that is left.
		c.NoUndo = slices.Contains(to.Volume(c.Name).Replaces, c.Copy)
		if !c.NoUndo {
			done, err := v.Worker.change(ctx, m.To, changeFor(m, model.VolumeContinue))
			if err != nil {
				return err
			}
			c.NoUndo = slices.Contains(done.Volume.Replaces, c.Copy)
		}
	}
	if m.Promotion != "" { // The former primary may be away for long, so recordLoop looks after it.
		v.advance(m, fsm.AdvanceVolumeMove{Stage: api.MoveComplete})
		return nil
	}
	return v.cleanUp(ctx, m, s.Node(m.From), c, api.MoveComplete)
}

// cleanUp deletes the unused copy of the data from n and finishes the move. If n is down, its copy stays locked until
// the node reconnects or is removed.
func (v *moveLoop) cleanUp(ctx context.Context, m *api.VolumeMove, n *api.Node, c model.VolumeChange,
	end api.VolumeMoveStage) error {
	if n != nil {
		if n.Status == api.NodeDown {
			return nil
		}
		done, err := v.Worker.change(ctx, n.ID, c)
		if err != nil {
			return err
		}
		if !registered(n, done) {
			return nil // Keep the volume locked until the node has registered the change.
		}
	}
	v.advance(m, fsm.AdvanceVolumeMove{Stage: end})
	return nil
}

// checkBackup lets a restore stop the instances once the backup has proved readable. The node normally proves that by
// copying it. If it can't while the volume is in use, the leader reads the backup.
func (v *moveLoop) checkBackup(ctx context.Context, s *fsm.Snapshot, m *api.VolumeMove) error {
	done, err := v.progress(ctx, m)
	switch {
	case err != nil:
		return err
	case done.Received:
		if m.Copied < done.Total {
			v.advance(m, fsm.AdvanceVolumeMove{Stage: m.Stage, Copied: done.Total, Total: done.Total})
		}
	case !done.NeedsStop:
		return v.copy(ctx, m)
	case !s.VolumeMoveMayAdvance(m, api.MoveStopping):
		return nil
	case m.Backup.Source == api.FromBackup:
		ctx, stop := v.watch(ctx, m)
		defer stop()
		if err := v.Backups.CheckBackup(ctx, m); err != nil {
			return err
		}
	}
	v.advance(m, fsm.AdvanceVolumeMove{Stage: api.MoveStopping})
	return nil
}

// install puts the restored files in place and finishes the move. If the destination is down, the volume stays locked
// until it reconnects or is removed.
func (v *moveLoop) install(ctx context.Context, s *fsm.Snapshot, m *api.VolumeMove) error {
	if to := s.Node(m.To); to != nil {
		done, err := v.Worker.change(ctx, m.To, changeFor(m, model.VolumeInstall))
		if err != nil {
			return err
		}
		if !registered(to, done) || !listsTrashed(to, done) {
			return nil // Wait for the node to register the change.
		}
	}
	from := s.Node(m.From)
	changesNode := from != nil && m.From != m.To
	if changesNode && !m.Backup.Off && from.Status == api.NodeReady {
		if old := from.Volume(m.Volume.Name); old != nil && !old.IsConfigured() {
			// If the old data can't go to the trash, it stays as a replaced copy.
			done, err := v.Worker.change(ctx, m.From, changeFor(m, model.VolumeRetire))
			if err == nil && !registered(from, done) {
				return nil // Wait for the node to register the change.
			}
		}
	}
	v.advance(m, fsm.AdvanceVolumeMove{Stage: api.MoveComplete})
	return nil
}

// registered reports whether the servers no longer list a node's volume as it was before a step.
func registered(n *api.Node, done *model.VolumeDone) bool {
	known := n.Volume(done.Volume.Name)
	return known == nil || known.Same(done.Volume)
}

func listsTrashed(n *api.Node, done *model.VolumeDone) bool {
	return done.Trashed == nil ||
		slices.ContainsFunc(n.Trash, func(t api.TrashedCopy) bool { return t.ID == done.Trashed.ID })
}
