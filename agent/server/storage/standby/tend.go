package standby

import (
	"cmp"
	"context"
	"errors"
	"io"
	"strings"
	"time"

	"cube/agent/server/storage/walarchive"
	"cube/api"
	"cube/api/brief"
	"cube/api/wording"
	"cube/fsm"
	"cube/internal/lib/backoff"
	"cube/internal/model"
)

const (
	// maxSilence is how long a standby may fail to connect before it is built anew. It may be replaying its log.
	maxSilence = 10 * time.Minute
	// rejoinPause keeps a standby that is too slow from holding up commits over and over.
	rejoinPause = 5 * time.Second
	// positionInterval is how far back a rollback of either disk must reach for a new leader to notice it.
	positionInterval = time.Minute
	// The pause after a failure doubles. A build reads the whole database.
	firstRetry, maxRelaunch, maxRebuild = time.Second, time.Minute, time.Hour
)

// watch is what a tender has seen of one standby.
type watch struct {
	id  string
	lag lag

	heard    time.Time // when the primary last had its connection
	position uint64    // the furthest that it has confirmed
	savedAt  time.Time // when the state last got that

	launches int // since it was last connected
	launchAt time.Time
	rejoinAt time.Time
	restart  bool // it needs the primary's settings
	askedAt  time.Time

	proof *proof // nil unless it is joining
}

func (w *watch) reset(id string) {
	if w.proof != nil {
		w.proof.cancel()
	}
	*w = watch{id: id, heard: time.Now()}
}

// tend looks after a standby whose primary's node works. The primary has its order.
func (t *tender) tend(ctx context.Context, s *situation) error {
	if t.primary.Replica == nil {
		return t.tendAlone(s)
	}
	call, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	primary, err := t.primary.Look(call, s.name())
	if err != nil {
		t.lag = lag{}
		return errors.Join(err, t.tendAlone(s))
	}
	if step, why := t.judgeHistory(s, primary); step != "" {
		return t.end(s, step, why)
	}
	t.noteProgress(s, primary)
	keepsUp, tooSlow := t.lag.note(primary, time.Now())
	if s.Stage.IsAwaited() && (tooSlow || t.mustStop(s) || isWaitInVain(s, primary)) {
		t.logger.Info("the primary goes on without its standby")
		t.report.trouble, t.report.failing = "it has fallen behind", true
		t.rejoinAt = time.Now().Add(rejoinPause)
		return t.advance(s, api.StandbyFollowing)
	}
	if why, _ := t.obstacle(ctx, s); why != "" { // An earlier examination still holds.
		return t.end(s, fsm.StandbyDiscard, why)
	}
	switch s.Stage {
	case api.StandbyCopying:
		return t.copy(ctx, s)
	case api.StandbyFollowing:
		return t.follow(ctx, s, primary, keepsUp)
	case api.StandbyJoining, api.StandbyUnconfirmed:
		return t.join(s, primary)
	}
	if t.position > s.Position && time.Since(t.savedAt) > positionInterval {
		return t.advance(s, s.Stage)
	}
	if keepsUp && s.standbyRuns() {
		return t.orderStandby(ctx, s)
	}
	return nil
}

func (t *tender) noteProgress(s *situation, primary walarchive.ReplicaState) {
	if primary.Confirmed > 0 {
		t.heard, t.launches = time.Now(), 0
		t.position = max(t.position, primary.Confirmed)
	}
	t.primary.firstEnd = cmp.Or(t.primary.firstEnd, primary.End)
	hasReplayedChange := primary.Replayed >= t.primary.firstEnd // See resumedVersion.
	if (hasReplayedChange || time.Since(t.heard) > 3*orderInterval) && s.isOutdated() {
		t.restart = true
	}
}

func (t *tender) mustStop(s *situation) bool {
	return s.node == nil || isLeaving(s.node) || s.node.Ineligible || t.restart
}

// isWaitInVain reports whether the standby is gone, or its primary has been told not to wait for it.
func isWaitInVain(s *situation, primary walarchive.ReplicaState) bool {
	isGone := primary.Confirmed == 0 && !s.standbyRuns()
	return isGone || (s.Stage == api.StandbySynchronous && !primary.Waits)
}

// follow looks after a standby that its primary doesn't wait for.
func (t *tender) follow(ctx context.Context, s *situation, primary walarchive.ReplicaState, keepsUp bool) error {
	switch {
	case !primary.Keeps:
		return t.end(s, fsm.StandbyDiscard, "it was away for longer than the primary keeps its log")
	case t.mustStop(s) || primary.Confirmed == 0:
		return t.revive(ctx, s)
	case !keepsUp || !s.standbyRuns():
		return nil
	case time.Now().After(t.rejoinAt):
		return t.advance(s, api.StandbyJoining)
	}
	return t.orderStandby(ctx, s)
}

// judgeHistory returns the step that ends a standby whose primary no longer has the log that it follows, or "".
func (t *tender) judgeHistory(s *situation, primary walarchive.ReplicaState) (_ fsm.StandbyStep, why string) {
	switch {
	case primary.Major != s.Primary.Major:
		return fsm.StandbyDiscard, "the database was upgraded"
	case primary.System != s.Primary.System:
		return fsm.StandbyKeep, "the database has started over"
	case primary.End < max(s.Position, t.position):
		return fsm.StandbyKeep, "the database has older data than its standby"
	}
	return "", ""
}

// tendAlone looks after a standby whose primary doesn't answer. That says nothing about the standby, so its fact stays.
func (t *tender) tendAlone(s *situation) error {
	t.heard = time.Now()
	switch {
	case !asksForStandby(s.state, &s.volume) && !s.state.Job(s.volume.Owner).FailsOver():
		return t.end(s, fsm.StandbyDiscard, "")
	case s.node == nil || !s.node.Ready():
		if s.node != nil && s.node.Drain != nil && s.primary.ID == 0 {
			return t.stop(s)
		}
		return nil
	case !s.shouldRun() && s.primary.ID == 0:
		return t.stop(s)
	case s.Stage != api.StandbyCopying && s.run.Job != nil:
		return t.launch(s, nil)
	}
	return nil
}

func (t *tender) advance(s *situation, to api.StandbyStage) error {
	t.savedAt = time.Now()
	return t.apply(s, fsm.ChangeStandby{Step: fsm.StandbyAdvance, Stage: to, Position: t.position})
}

func (t *tender) end(s *situation, step fsm.StandbyStep, why string) error {
	t.logger.Info("giving up a standby", "reason", why)
	t.report.trouble, t.report.failing = why, true
	t.retryAt = time.Now().Add(backoff.Delay(firstRetry, maxRebuild, t.attempts))
	t.attempts++
	return t.apply(s, fsm.ChangeStandby{Step: step})
}

// launch starts the standby's next job, unless it has one, or the last has only just failed.
func (t *tender) launch(s *situation, command []string) error {
	if s.run.Active || !s.shouldRun() || s.task() == nil || time.Now().Before(t.launchAt) {
		return nil
	}
	t.launchAt = time.Now().Add(backoff.Delay(firstRetry, maxRelaunch, t.launches))
	t.launches++
	version := s.resumedVersion()
	if t.restart || command != nil {
		version = s.job.Version
	}
	t.restart = false
	return t.apply(s, fsm.ChangeStandby{Step: fsm.StandbyLaunch, Version: version, Command: command})
}

func (t *tender) stop(s *situation) error {
	if !s.run.Active || s.run.Job.Stopped {
		return nil
	}
	return t.loop.Apply(&fsm.StopJob{Name: s.Job})
}

// copy runs the job that copies the primary's files.
func (t *tender) copy(ctx context.Context, s *situation) error {
	switch {
	case s.node == nil || !s.node.Ready():
		return t.end(s, fsm.StandbyDiscard, "its node has left")
	case s.Job == "":
		ctx, cancel := context.WithTimeout(ctx, callTimeout)
		defer cancel()
		if err := t.primary.KeepSlot(ctx, s.name()); err != nil {
			return err
		}
		return t.launch(s, s.copyCommand())
	case s.run.Status == api.OneOffComplete && !s.run.Active:
		t.heard, t.launchAt = time.Now(), time.Time{}
		return t.advance(s, api.StandbyFollowing)
	case s.run.Job == nil || s.run.Status == api.OneOffFailed:
		return t.end(s, fsm.StandbyDiscard, "the copy has failed: "+t.failure(ctx, s))
	case s.run.Allocation == 0 && time.Since(t.heard) > time.Minute:
		return t.end(s, fsm.StandbyDiscard, "it has found no room, or its namespace's quota is used up")
	}
	return nil
}

// failure returns the last words of the standby's job.
func (t *tender) failure(ctx context.Context, s *situation) string {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	message, _ := s.state.AllocationReasons(s.standby.ID)
	said := wording.Reason(message)
	worker, err := t.dispatcher.WorkerOf(s.standby.Node)
	if err != nil {
		return said
	}
	log, err := worker.Logs(ctx, s.standby.ID, api.LogRequest{Tail: 20})
	if err != nil {
		return said
	}
	defer log.Close()
	text, _ := io.ReadAll(io.LimitReader(log, 64<<10)) // A part is better than nothing.
	for line := range strings.Lines(string(text)) {
		if _, cause, found := strings.Cut(line, "FATAL: "); found {
			said = cause
		} else if _, cause, found := strings.Cut(line, "error: "); found {
			said = cause
		}
	}
	if strings.Contains(said, "password authentication failed") {
		return "POSTGRES_PASSWORD is not the password that the database has"
	}
	return brief.Text(model.SanitizeText(strings.TrimSpace(said)), 200)
}

// revive looks after a standby that is not connected, or has to stop. The primary doesn't wait for it.
func (t *tender) revive(ctx context.Context, s *situation) error {
	switch {
	case s.node == nil:
		return t.end(s, fsm.StandbyDiscard, "its node was removed")
	case s.node.Status == api.NodeDown:
		t.report.trouble, t.report.failing = "its node is down", true
		return t.replace(ctx, s)
	case s.node.Ineligible && !s.node.AwaitsReboot():
		return t.end(s, fsm.StandbyDiscard, "its node is not eligible")
	case isLeaving(s.node) || (t.mustStop(s) && s.run.Active):
		t.heard = time.Now()
		return t.stop(s)
	case time.Since(t.heard) > maxSilence:
		return t.end(s, fsm.StandbyDiscard, cmp.Or(t.report.trouble, "it doesn't connect"))
	}
	hasFailed := s.run.Status == api.OneOffFailed && !s.run.Job.Stopped
	if (hasFailed || time.Since(t.heard) > 3*orderInterval) && time.Since(t.askedAt) > orderInterval {
		t.askedAt = time.Now()
		t.report.trouble, t.report.failing = "it doesn't connect: "+t.failure(ctx, s), true
		if strings.Contains(t.report.trouble, "insufficient parameter settings") {
			return t.end(s, fsm.StandbyDiscard, "it has missed a change of the settings")
		}
	}
	if !s.standbyRuns() {
		t.standby.connect(t.Service, model.AllocationRow{})
	}
	if err := t.orderStandby(ctx, s); err != nil || t.examined.password == "" {
		return err
	}
	return t.launch(s, nil)
}

// replace gives up a standby whose node has been down for longer than a reboot takes, if another can have one.
func (t *tender) replace(ctx context.Context, s *situation) error {
	t.heard = time.Now()
	wait := s.state.Job(s.volume.Owner).Failover.Wait()
	if s.node.AwaitsReboot() {
		wait = max(wait, api.RebootTime)
	}
	if t.replica.Time().Sub(s.node.StatusAt) < wait || time.Since(t.askedAt) < placeInterval {
		return nil
	}
	t.askedAt = time.Now()
	if n, _ := t.chooseNode(ctx, s); n == nil {
		return nil
	}
	return t.end(s, fsm.StandbyDiscard, "its node is down")
}

// orderStandby passes on the primary's password and configuration.
func (t *tender) orderStandby(ctx context.Context, s *situation) error {
	if t.examined.password == "" {
		return nil
	}
	key := orderKey{password: t.examined.password}
	_, sent, err := t.order(ctx, &t.standby, s.node, s.standbyOrder(t.examined.password, t.files), key)
	if api.CodeOf(err) == api.CodeNotFound && !sent {
		return t.end(s, fsm.StandbyDiscard, "its files are gone")
	}
	if err != nil || !sent || t.standby.Replica == nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	standby, err := t.standby.Look(ctx, s.name())
	t.restart = t.restart || standby.Paused
	return err
}
