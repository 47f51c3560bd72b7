package loops

import (
	"time"

	"cube/api"
	"cube/fsm"
	"cube/fsm/launch"
)

// launchGrace is how late a launch can be before it counts as missed. It is long enough to cover an election and a
// restart, and no longer than the shortest cron interval.
const launchGrace = time.Minute

// DueLaunch returns the log entry that launches periodic job j, or nil if no launch is due, along with the next launch
// time. If several launches are due, all but the most recent are skipped.
func DueLaunch(j *api.Job, now time.Time) (entry *fsm.LaunchJob, next time.Time, err error) {
	since := now
	if j.Launched != nil {
		since = j.Launched.Time
	}
	var latest time.Time
	// Search the last hour first, then the last month, to avoid iterating over every missed launch. After a year of
	// downtime, a job that runs every minute would have half a million of them.
	for _, span := range []time.Duration{time.Hour, 32 * 24 * time.Hour, 0} {
		from := since
		if at := now.Add(-span); span > 0 && at.After(since) {
			from = at
		}
		for next = from; !next.After(now); {
			if next, err = j.Periodic.Next(next); err != nil || next.IsZero() {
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
	entry = &fsm.LaunchJob{Request: launch.Request{Name: j.Name, Time: latest.Unix()}}
	entry.Missed = now.Sub(latest) > launchGrace && j.Periodic.OnMissed != api.MissedRun
	return entry, next, nil
}
