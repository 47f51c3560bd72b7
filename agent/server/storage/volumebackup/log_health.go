package volumebackup

import (
	"cmp"
	"context"
	"errors"
	"time"

	"cube/agent/server/core/replica"
	"cube/agent/server/storage/walarchive"
	"cube/api"
	"cube/fsm"
	"cube/fsm/backupstate"
	"cube/internal/lib/share"
	"cube/internal/lib/signal"
)

// report records the log's health every second, until there is no more to follow.
func (f *follower) report(ctx context.Context) {
	for signal.Pause(ctx, time.Second) {
		_ = f.save() // The next second brings another try.
		v, from, _ := f.find()
		if from == nil {
			return
		}
		running := from.row.ID != 0
		if running && !from.row.Wanted() { // The instance is about to stop, so copy its log while that is possible.
			f.triggerRound()
		}
		row, _ := v.Store(f.key.to)
		stopped := !from.active && !running
		if stopped && !row.Log.Until.IsZero() {
			return
		}
	}
}

func (f *follower) row() backupstate.Store {
	v, _, _ := f.find()
	row, _ := v.Store(f.key.to)
	return row
}

// step changes the follower's copy of the log.
func (f *follower) step(e backupstate.Event) {
	row := f.row()
	f.mu.Lock()
	defer f.mu.Unlock()
	row.Log = f.log
	f.log = backupstate.Step(row, e).Log
}

// endArchive records a gap. The next round starts another archive, which then needs a backup.
func (f *follower) endArchive(name string, why error) {
	row := f.row()
	f.mu.Lock()
	e := backupstate.ArchiveEnded{Name: name, Until: cmp.Or(f.stored, f.began)}
	if broken, ok := errors.AsType[*walarchive.BrokenError](why); ok && !broken.Until.IsZero() {
		e.Until = broken.Until
	}
	row.Log = f.log
	if e.OpensGap(row) {
		f.gap = ": " + why.Error()
	}
	f.log = backupstate.Step(row, e).Log
	f.mu.Unlock()
	_ = f.save() // The next report tries again.
}

// save brings the row up to date.
func (f *follower) save() error {
	_ = f.recording.Wait(context.Background(), "", share.Each(1)) // Only the context could fail it.
	defer f.recording.Release("", 1)
	v, from, _ := f.find()
	row, _ := v.Store(f.key.to)
	f.mu.Lock()
	l := f.health(row, f.service.replica.Time())
	f.mu.Unlock()
	if from == nil {
		return errVolumeChanged()
	}
	return f.record(v, l)
}

func (f *follower) record(v fsm.BackedUpVolume, l backupstate.Log) error {
	l.Until, l.Gap = l.Until.UTC(), l.Gap.UTC()
	if row, _ := v.Store(f.key.to); row.Log == l {
		return nil
	}
	f.reported = f.service.replica.Time()
	_, err := f.service.replica.Apply(&fsm.RecordVolumeLog{Volume: v.Ref, Lineage: v.Lineage,
		Restore: v.Restore, To: f.key.to, Log: l}, replica.LoopOrigin("volume-backup"))
	return err
}

// health returns what the row should say. f.mu must be held.
func (f *follower) health(row backupstate.Store, now time.Time) backupstate.Log {
	l := f.log
	l.On = true
	l.Starting = l.Starting || !l.Slot
	noRoundYet := f.stored.IsZero() && f.last.started.IsZero()
	switch {
	case noRoundYet && now.Sub(f.began) <= api.MaxLogLag: // The leader is new.
		l.Until = row.Log.Until
	case now.Sub(f.stored) > api.MaxLogLag:
		l.Until = cmp.Or(f.stored, row.Log.Until, row.LastGood, row.Since, now)
	default:
		l.Until = time.Time{}
	}
	l.Error = f.problem(row, now)
	return l
}

func (f *follower) problem(row backupstate.Store, now time.Time) string {
	err, behind := f.last.err, now.Sub(f.stored) > api.MaxLogLag
	stalled := now.Sub(api.Latest(f.stored, f.began)) > logPatience
	gap := "the log has a gap from " + formatMoment(f.log.Gap) + " until the next backup" + f.gap
	row.Log.System = f.log.System
	hasBase := f.log.Archive != "" && row.Bases.Archive == f.log.Archive
	switch {
	case row.Undecided().StartedOver:
		return startedOver + ": see 'cube status'"
	case !f.log.Gap.Equal(row.Log.Gap): // The notification gets this text.
		return gap
	case walarchive.IsRefusal(err):
		return oneLine(err)
	case stalled && (row.Log.Error == "" || now.Sub(f.reported) > logPatience):
		return oneLine(cmp.Or(err, errors.New("the log is more than a minute behind: the store or the database is slow")))
	case stalled: // The text of an error may differ with each attempt.
		return row.Log.Error
	case !f.log.Gap.IsZero() && !hasBase:
		return gap
	case behind && !errors.Is(err, errNotRunning): // A new leader must not notify again.
		return row.Log.Error
	}
	return ""
}
