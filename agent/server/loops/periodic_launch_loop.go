package loops

import (
	"context"
	"fmt"
	"time"

	"cube/api"
	"cube/fsm"
)

// Launches is the loop that starts periodic jobs when they are due. Each job's last launch is recorded in the state, so
// a new leader picks up where the previous one left off.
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
		if run := snapshot.Summary(name); !run.Finished() {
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
