package loops

import (
	"context"
	"fmt"
	"time"

	"cube/api"
	"cube/fsm"
	order "cube/fsm/launch"
)

// launchGrace is how late a launch can be before it counts as missed. It is long enough to cover an election and a
// restart, and no longer than the shortest cron interval.
const launchGrace = time.Minute

// Launches launches periodic jobs when they are due. The state records each job's last launch, so a new leader picks up
// where the previous one left off.
type Launches struct{ State }

// Run runs the loop until ctx is canceled or a Raft write fails.
func (l *Launches) Run(ctx context.Context) error { return run(ctx, l.Now, l.pass) }

func (l *Launches) pass(now time.Time) (wakeup, error) {
	wake := wakeup{changes: [4]<-chan struct{}{l.Machine.Watch(fsm.LaunchesKey())}}
	snapshot := l.Machine.Snapshot()
	for _, name := range snapshot.Launches().Periodic() {
		entry, at, err := DueLaunch(snapshot.Job(name), now)
		if err != nil {
			l.Logger.Error("failed to launch periodic job", "job", name, "error", err)
			continue
		}
		if entry != nil {
			entry.Full = atLaunchLimit(snapshot, name)
			if err := l.Apply(entry); isRejected(err) {
				l.Logger.Warn("launch rejected", "job", name, "error", err)
			} else if err != nil {
				return wake, fmt.Errorf("failed to launch job %q: %w", name, err)
			}
		}
		wake.at = api.Earliest(wake.at, at)
	}
	return wake, nil
}

// atLaunchLimit reports whether parent has reached its limit on unfinished child jobs. For dispatched jobs, the state
// machine enforces the limit. For periodic jobs, the leader checks it once, when the launch is due.
func atLaunchLimit(snapshot *fsm.Snapshot, parent string) bool {
	left := api.MaxUnfinished
	snapshot.Launches().Each(parent, func(name string) bool {
		switch snapshot.Summary(name).Status {
		case api.JobComplete, api.JobFailed, api.JobDead:
		default:
			left--
		}
		return left > 0
	})
	return left == 0
}

// isRejected reports whether the state machine rejected an entry. This happens if the job has changed in the meantime.
func isRejected(err error) bool {
	switch api.CodeOf(err) {
	case api.CodeNotFound, api.CodeConflict, api.CodeInvalid:
		return err != nil
	}
	return false
}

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
	entry = &fsm.LaunchJob{Request: order.Request{Name: j.Name, Time: latest.Unix()}}
	entry.Missed = now.Sub(latest) > launchGrace && j.Periodic.OnMissed != api.MissedRun
	return entry, next, nil
}

// LaunchStatus returns a job's upcoming launch times and its child jobs. It returns nil unless the job is periodic or
// parameterized.
func LaunchStatus(snapshot *fsm.Snapshot, job *api.Job, now time.Time) *api.LaunchStatus {
	if !job.Launches() {
		return nil
	}
	out := &api.LaunchStatus{}
	const shown = 3
	for len(out.Next) < shown && !job.Stopped && job.Periodic != nil {
		next, err := job.Periodic.Next(now)
		if err != nil || next.IsZero() {
			break
		}
		out.Next = append(out.Next, next)
		now = next
	}
	snapshot.Launches().Each(job.Name, func(name string) bool {
		child := snapshot.Summary(name)
		if len(out.Children) < api.MaxShownChildren {
			out.Children = append(out.Children, child)
		}
		if out.Counts == nil {
			out.Counts = map[string]int{}
		}
		out.Counts[child.Status]++
		return true
	})
	return out
}
