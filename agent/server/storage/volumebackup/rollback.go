package volumebackup

import (
	"context"
	"slices"
	"time"

	"cube/agent/server/core/replica"
	"cube/api"
	"cube/fsm"
	"cube/fsm/backupstate"
	"cube/internal/lib/signal"
	"cube/internal/model"
)

// This file stops the writers of a volume that went back in time, and starts them again if the user keeps that data.

const (
	// confirmTimeout is short, because the next pass asks again.
	confirmTimeout = 10 * time.Second
	// startPatience is how long a backup that accepts a rollback waits for the program to start.
	startPatience = 2 * time.Minute
)

// stopOutdatedWriters confirms each rollback that the rows show. It needs no store, and waits for no backup.
func (s *Service) stopOutdatedWriters(ctx context.Context) error {
	watcher := s.replica.LoopState("volume-backup")
	for ctx.Err() == nil {
		changed := watcher.Watch(fsm.TableVolumes)
		state := s.replica.Snapshot()
		unconfirmed := slices.DeleteFunc(state.BackedUpVolumes(), func(v fsm.BackedUpVolume) bool {
			return v.Rollback != "" || !v.Undecided().RolledBack()
		})
		for _, v := range unconfirmed {
			if state.FSMVersion() >= 2 && !state.Held() && s.nodeConfirmsRollback(ctx, v) {
				_ = s.advanceRollback(v, fsm.RollbackConfirmed) // The next pass tries again.
			}
		}
		signal.Pause(ctx, passInterval/4)
		if len(unconfirmed) == 0 {
			signal.Wait(ctx, changed, time.Time{})
		}
	}
	return nil
}

func (s *Service) nodeConfirmsRollback(ctx context.Context, v fsm.BackedUpVolume) bool {
	worker, err := s.dispatcher.WorkerOf(v.NodeID)
	if err != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	// Without a move, this step only reads the volume's record.
	answer, err := worker.Volume(ctx, model.VolumeChange{Step: model.VolumeProgress, Name: v.Volume})
	if err != nil || answer.Volume.ID != v.Copy {
		return false
	}
	return slices.ContainsFunc(v.Stores, func(store backupstate.Store) bool {
		return store.ConfirmsRollback(answer.Volume.CopyRecord)
	})
}

func (s *Service) advanceRollback(v fsm.BackedUpVolume, stage fsm.RollbackStage) error {
	_, err := s.replica.Apply(&fsm.AdvanceRollback{Volume: v.Ref, Copy: v.Copy, Stage: stage},
		replica.LoopOrigin("volume-backup"))
	return err
}

// acceptRollbacks lets the writers of the volumes run that the user has chosen to keep, and waits for them.
func (s *Service) acceptRollbacks(ctx context.Context, selected []*source, consent api.Consent) error {
	var waiting []fsm.VolumeKey
	for _, from := range selected {
		state := s.replica.Snapshot()
		v, _ := state.BackedUpVolume(from.Ref)
		if state.FSMVersion() < 2 || !v.Undecided().RolledBack() || !consent.CoversVolume(v.Volume) {
			continue
		}
		if err := s.advanceRollback(v, fsm.RollbackAccepted); err != nil {
			return err
		}
		waiting = append(waiting, v.VolumeKey)
	}
	starting := func(key fsm.VolumeKey) bool {
		state := s.replica.Snapshot()
		from := findSources(state)[key]
		if from == nil || !from.active || !s.dispatcher.Reaches(state.Node(key.NodeID)) {
			return false
		}
		return !from.ready(state) && !hasOutdatedVolume(state, from)
	}
	deadline := time.Now().Add(startPatience)
	for slices.ContainsFunc(waiting, starting) && time.Now().Before(deadline) {
		if !signal.Pause(ctx, passInterval/4) {
			return context.Cause(ctx)
		}
	}
	return nil
}

// hasOutdatedVolume reports whether the source's instance still waits for the decision about one of its volumes.
func hasOutdatedVolume(state *fsm.Snapshot, from *source) bool {
	n := state.Node(from.NodeID)
	return n != nil && slices.ContainsFunc(n.OutdatedVolumes, from.task.ForSlot(from.slot).Writes)
}
