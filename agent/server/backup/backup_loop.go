package backup

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/fsm"
	"cube/internal/lib/seal"
	"cube/internal/lib/signal"
)

// retryDelay is the delay before retrying a failed backup. If the store is unreachable, each attempt ends with the
// listing.
const retryDelay = time.Minute

// Source returns the current state and its cluster key. It fails unless this server is the leader.
type Source func(context.Context) (*fsm.Snapshot, *seal.Key, error)

// Loop periodically writes backups to one target while this server is the leader. Its methods are safe for concurrent
// use.
type Loop struct {
	target    Target
	source    Source
	onFailure func(api.BackupError)
	logger    hclog.Logger
	busy      chan struct{} // semaphore held while a backup is running

	mu     sync.Mutex
	status api.BackupTarget // guarded by mu
	due    time.Time        // guarded by mu
}

// NewLoop returns a loop for a new leader. If several backups fail in a row, onFailure is only called for the first.
func NewLoop(t Target, source Source, onFailure func(api.BackupError), logger hclog.Logger) *Loop {
	return &Loop{target: t, source: source, onFailure: onFailure, logger: logger.With("to", t.To),
		busy: make(chan struct{}, 1), status: api.BackupTarget{To: t.To, Every: t.Every, Unknown: true}}
}

// Run writes a backup whenever one is due, until ctx is done. It always returns nil, because a failing store must not
// restart the leader's other loops.
func (l *Loop) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		if !time.Now().Before(l.nextAttempt()) {
			_, _ = l.attempt(ctx, l.Status().LastVerified.IsZero()) // Errors are logged and recorded in the status.
		}
		// Wake up periodically, because a failed call to BackUp can move the next attempt earlier.
		signal.Pause(ctx, min(time.Until(l.nextAttempt()), retryDelay))
	}
	return nil
}

// BackUp writes a backup immediately and resets the interval. If the backup succeeds but old backups can't be deleted,
// it returns both the backup and an error.
func (l *Loop) BackUp(ctx context.Context) (*api.Backup, error) { return l.attempt(ctx, false) }

// Status returns the target's current backup status.
func (l *Loop) Status() api.BackupTarget {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.status
}

func (l *Loop) nextAttempt() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.due
}

// attempt writes a backup and records the outcome. If resume is set, it first looks up the previous leader's last
// backup, and returns early if no new backup is due yet.
func (l *Loop) attempt(ctx context.Context, resume bool) (*api.Backup, error) {
	select {
	case l.busy <- struct{}{}:
		defer func() { <-l.busy }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	limited, cancel := withTimeout(ctx, transferTimeout)
	defer cancel()
	b, err := l.backUp(limited, resume)
	if ctx.Err() == nil { // Don't count a canceled attempt as a store failure.
		if err != nil && l.Status().Error == "" {
			l.onFailure(api.BackupError{To: l.target.To, Message: err.Error()})
		}
		l.recordOutcome(err, b != nil)
	}
	return b, err
}

func (l *Loop) backUp(ctx context.Context, resume bool) (*api.Backup, error) {
	store := l.target.Store
	existing, err := listEntries(ctx, store)
	if err != nil {
		return nil, err
	}
	started := time.Now()
	state, key, err := l.source(ctx)
	if err != nil {
		return nil, err
	}
	s := seriesOf(state)
	existing = authenticate(ctx, store, existing, s.cluster, key)
	if resume {
		if last := lastVerified(ctx, store, existing, s); !last.IsZero() {
			l.recordVerified(last, last)
			if started.Sub(last) < l.target.Every {
				return nil, nil
			}
		}
	}
	b, err := write(ctx, store, nextName(existing, s, started), state, key)
	if err != nil {
		return nil, err
	}
	b.To = l.target.To
	l.recordVerified(started, b.Verified)
	l.logger.Info("verified a backup", "name", b.Name, "bytes", b.Size, "jobs", b.Jobs)
	return &b, deleteFiles(ctx, store, expired(existing, s, l.target.Keep))
}

// lastVerified returns when the newest backup of the series was verified. It returns the zero time if this can't be
// determined, because an extra backup is harmless.
func lastVerified(ctx context.Context, store Store, existing []entry, s series) time.Time {
	i := slices.IndexFunc(existing, func(e entry) bool { return e.series == s && e.signed })
	if i < 0 {
		return time.Time{}
	}
	b, err := readManifest(ctx, store, existing[i].name)
	if err != nil || b.Verified.After(time.Now().Add(retryDelay)) { // The previous leader's clock may be far ahead.
		return time.Time{}
	}
	return b.Verified
}

func (l *Loop) recordVerified(started, verified time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.status.LastVerified = verified
	l.status.Unknown = false
	l.due = started.Add(l.target.Every)
}

// recordOutcome updates the status after an attempt. It logs only the first of consecutive failures and the next
// success.
func (l *Loop) recordOutcome(err error, written bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch failing := l.status.Error != ""; {
	case err != nil && !failing:
		l.logger.Error("backup failed, will retry", "error", err)
	case err == nil && failing:
		l.logger.Info("backup succeeded after previous failures")
	}
	l.status.Unknown = false
	l.status.Error = ""
	if err != nil {
		l.status.Error = err.Error()
	}
	if err != nil && !written { // If only a deletion failed, retries would just add more files.
		l.due = time.Now().Add(retryDelay)
	}
}
