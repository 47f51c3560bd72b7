package standby

import (
	"context"
	"errors"
	"time"

	"cube/agent/server/core/replica"
	"cube/agent/server/storage/volumebackup"
	"cube/agent/server/storage/walarchive"
	"cube/api"
	"cube/fsm"
	"cube/internal/model"
)

// promoteTimeout outlasts the wait of pg_promote.
const promoteTimeout = 90 * time.Second

// failOver promotes the standby of a primary whose node is lost. While the standby streams, the primary is at work
// behind a stopped agent.
func (t *tender) failOver(ctx context.Context, s *situation) error {
	t.lag, t.heard = lag{}, time.Now()
	if s.node == nil || !s.node.Ready() || !s.shouldRun() || !s.state.Job(s.volume.Owner).FailsOver() {
		return nil
	}
	isComplete := s.Stage == api.StandbySynchronous || s.Stage == api.StandbyUnconfirmed
	if !s.standbyRuns() {
		if isComplete {
			return t.launch(s, nil)
		}
		return nil
	}
	if s.Stage == api.StandbyCopying {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	standby, err := t.standby.Look(ctx, s.name())
	switch {
	case err != nil || standby.Streams:
		t.askedAt = time.Now()
		return err
	case s.Stage == api.StandbySynchronous:
		return t.promote(api.PromotionFailover)
	case !isComplete && time.Since(t.askedAt) > api.LeaseTerm: // The restore of a backup may need its room.
		return t.stop(s)
	}
	return nil
}

func (t *tender) promote(p api.Promotion) error {
	err := t.loop.Apply(&fsm.PromoteStandby{Volume: t.volume, Promotion: p})
	if err == nil {
		t.logger.Info("promoting the standby", "reason", p)
	}
	return err
}

// Promote implements volumes.Promoter. It cuts the standby off, so that the primary can acknowledge nothing more, and
// then has it replay all that it has got.
func (s *Service) Promote(ctx context.Context, c model.VolumeChange) error {
	at := situationOf(s.replica.Snapshot(), c.Name)
	if at.node == nil || at.state.Promotion(&at.volume) == nil {
		return errors.New("the promotion has ended")
	}
	if !at.standbyRuns() {
		return s.relaunch(at)
	}
	if _, err := s.change(ctx, at.node.ID, at.cutOffOrder(), callTimeout); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, promoteTimeout)
	defer cancel()
	database := walarchive.NewReplica(volumebackup.InstanceOf(s.dispatcher, at.standby))
	defer database.Close()
	if err := errors.Join(database.Reload(ctx), database.Promote(ctx)); err != nil {
		return errors.New(err.Error()) // A conflict of the instance is not final.
	}
	promoted, err := database.Look(ctx, at.name())
	switch {
	case err != nil:
		return errors.New(err.Error())
	case promoted.IsStandby:
		return errors.New("the standby is still replaying its log")
	case promoted.System != at.Primary.System || promoted.End < at.Position:
		return api.Errorf(api.CodeConflict, "the standby has lost commits, as after a rollback of its disk")
	}
	c.Copy = at.ID
	_, err = s.change(ctx, at.node.ID, c, time.Minute)
	return err
}

// relaunch always returns an error, so that the move tries again.
func (s *Service) relaunch(at *situation) error {
	if !at.run.Active && at.job != nil {
		launch := &fsm.ChangeStandby{Volume: at.volume.Name, Seen: at.Changed, Step: fsm.StandbyLaunch,
			Version: at.resumedVersion()}
		_, _ = s.replica.Apply(launch, replica.LoopOrigin("standby")) // The next attempt tries again.
	}
	return errors.New("the standby is not running")
}
