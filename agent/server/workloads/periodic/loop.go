// Package periodic launches the runs of periodic jobs when they are due, and reports past and coming runs.
package periodic

import (
	"context"
	"fmt"
	"time"

	"cube/agent/server/core/loop"
	"cube/api"
	"cube/fsm"
	"cube/fsm/launch"
)

// Loop is the loop that starts periodic jobs when they are due. Each job's last launch is recorded in the state, so
// a new leader picks up where the previous one left off.
type Loop struct{ loop.State }

// Run runs the loop until ctx is canceled or a Raft write fails.
func (l *Loop) Run(ctx context.Context) error { return loop.Run(ctx, l.Now, l.pass) }

func (l *Loop) pass(now time.Time) (loop.Wakeup, error) {
	wake := loop.Wakeup{Changes: [4]<-chan struct{}{l.Machine.Watch(fsm.LaunchesKey())}}
	snapshot := l.Machine.Snapshot()
	for _, name := range snapshot.Launches().Periodic() {
		entry, at, err := DueLaunch(snapshot, name, now)
		if err != nil {
			l.Logger.Error("failed to launch periodic job", "job", name, "error", err)
			continue
		}
		if entry != nil {
			if snapshot.HoldsAllJobs() { // Otherwise, the runs would pile up, and all start when the hold ends.
				entry.Missed = true
			}
			err := l.Apply(entry)
			if isRejected(err) {
				l.Logger.Warn("launch rejected", "job", name, "error", err)
			} else if err != nil {
				return wake, fmt.Errorf("failed to launch job %q: %w", name, err)
			}
		}
		wake.At = api.Earliest(wake.At, at)
	}
	return wake, nil
}

// isRejected reports whether the state machine rejected an entry. This happens if the job has changed in the meantime.
func isRejected(err error) bool {
	switch api.CodeOf(err) {
	case api.CodeNotFound, api.CodeConflict, api.CodeInvalid:
		return err != nil
	}
	return false
}

// launchGrace is how late a launch can be before it counts as missed. It is long enough to cover an election and a
// restart, and no longer than the shortest cron interval.
const launchGrace = time.Minute

// DueLaunch returns the log entry that launches a periodic job, or nil if no launch is due, along with the next launch
// time. If several launches are due, all but the most recent are skipped.
func DueLaunch(s *fsm.Snapshot, name string, now time.Time) (entry *fsm.LaunchJob, next time.Time, err error) {
	j := s.Job(name)
	since := now
	if j.Launched != nil {
		since = j.Launched.Time
	}
	var latest time.Time
	// Search the last hour first, then the last month, to avoid iterating over every missed launch. After a year of
	// downtime, a job that runs every minute would have half a million of them.
	const month, unlimited = 32 * 24 * time.Hour, 0
	for _, span := range []time.Duration{time.Hour, month, unlimited} {
		from := since
		if at := now.Add(-span); span != unlimited && at.After(since) {
			from = at
		}
		next = from
		for !next.After(now) {
			next, err = j.Periodic.Next(next)
			if err != nil || next.IsZero() {
				return nil, time.Time{}, err
			}
			if !next.After(now) {
				latest = next
			}
		}
		if !latest.IsZero() || from.Equal(since) {
			break
		}
	}
	if latest.IsZero() {
		return nil, next, nil
	}
	entry = &fsm.LaunchJob{Request: launch.Request{Name: j.Name, Time: latest.Unix(), Next: next.Unix()}}
	wasScheduled := !latest.Before(j.SubmittedAt) // A new schedule has missed nothing.
	catchesUp := j.Periodic.OnMissed == api.MissedRun && wasScheduled && !dueBeforeResume(s, latest)
	entry.Missed = now.Sub(latest) > launchGrace && !catchesUp
	return entry, next, nil
}

// dueBeforeResume reports whether a launch was due before a restored cluster resumed. The cluster that the backup came
// from may have run it. The loop also runs during the hold, so it deals with the launches of that time before it ends.
func dueBeforeResume(s *fsm.Snapshot, due time.Time) bool {
	restores := s.Ancestry()
	return s.Held() || (len(restores) > 0 && due.Before(restores[len(restores)-1]))
}
