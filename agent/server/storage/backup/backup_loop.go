package backup

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/agent/server/images"
	"cube/api"
	"cube/fsm"
	"cube/internal/lib/signal"
	"cube/internal/protocol/seal"
)

// retryDelay is the delay before retrying a failed backup. If the store is unreachable, each attempt ends with the
// listing.
const retryDelay = time.Minute

// presenceInterval is the time between two listings that look for the backups while none is due.
const presenceInterval = 5 * time.Minute

// Source returns the current state and its cluster key. It fails unless this server is the leader.
type Source func(context.Context) (*fsm.Snapshot, *seal.Key, error)

// Loop periodically writes backups to one target while this server is the leader. Its methods are safe for concurrent
// use.
type Loop struct {
	target  Target
	source  Source
	state   func() *fsm.Snapshot // unlike source, it costs nothing
	images  *images.Service
	logger  hclog.Logger
	busy    chan struct{}        // semaphore held while a backup is running
	checked map[string]time.Time // when each layer was last read back, by ID; guarded by busy
	interim string               // the name of the latest interim backup; guarded by busy

	mu          sync.Mutex
	status      api.BackupTarget // guarded by mu
	due         time.Time        // guarded by mu
	needs       dataNeeds        // as in the latest backup, or at the loop's start; guarded by mu
	credentials credentialSet    // in the latest backup
	// onlyLayers is set if the last attempt backed up the state, but not all layers. It is guarded by mu.
	onlyLayers bool
}

// NewLoop returns a loop for a new leader.
func NewLoop(t Target, source Source, state func() *fsm.Snapshot, images *images.Service, logger hclog.Logger) *Loop {
	return &Loop{target: t, source: source, state: state, images: images, logger: logger.With("to", t.To),
		busy: make(chan struct{}, 1), checked: map[string]time.Time{}, needs: dataNeedsOf(state()),
		credentials: credentialsOf(state(), time.Now()),
		status:      api.BackupTarget{To: t.To, Every: t.Every, Unknown: true}}
}

// Run writes a backup whenever one is due, until ctx is done. It always returns nil, because a failing store must not
// restart the leader's other loops.
func (l *Loop) Run(ctx context.Context) error {
	listed := time.Now()
	for ctx.Err() == nil {
		if !time.Now().Before(l.nextAttempt()) {
			_, _ = l.attempt(ctx, l.nextReason()) // Errors are logged and recorded in the status.
		} else if l.needsInterim() {
			_, _ = l.attempt(ctx, interim)
		} else if time.Since(listed) >= presenceInterval {
			listed = time.Now()
			if l.backupsVanished(ctx) {
				l.logger.Warn("the backups have disappeared from the store")
				_, _ = l.attempt(ctx, requested)
			}
		}
		// Wake up for interim backups, and because a failed call to BackUp can move the next attempt earlier.
		signal.Pause(ctx, min(time.Until(l.nextAttempt()), retryDelay))
	}
	return nil
}

// backupsVanished reports whether the store answers, and has no backup of this cluster anymore.
func (l *Loop) backupsVanished(ctx context.Context) bool {
	existing, err := listEntries(ctx, l.target.Store)
	own := seriesOf(l.state())
	return err == nil && !slices.ContainsFunc(existing, func(e entry) bool { return e.series == own && e.verified() })
}

// BackUp writes a backup immediately and resets the interval. If the state is backed up, but a layer isn't or old
// backups can't be deleted, it returns both the backup and an error.
func (l *Loop) BackUp(ctx context.Context) (*api.Backup, error) { return l.attempt(ctx, requested) }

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

// reason is why a Loop makes an attempt.
type reason int

const (
	scheduled reason = iota
	requested        // by a user or after a loss; everything is read back
	resumed          // by a new leader or after a layer has failed; the state is only backed up if that is due
	interim          // see dataNeeds
)

func (l *Loop) nextReason() reason {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.status.LastVerified.IsZero() || l.onlyLayers {
		return resumed
	}
	return scheduled
}

// attempt writes a backup and records the outcome.
func (l *Loop) attempt(ctx context.Context, why reason) (*api.Backup, error) {
	select {
	case l.busy <- struct{}{}:
		defer func() { <-l.busy }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if why == requested {
		clear(l.checked)
	}
	b, err := l.backUp(ctx, why)
	if ctx.Err() == nil { // Don't count a canceled attempt as a store failure.
		l.recordOutcome(err, b != nil)
	}
	return b, err
}

// backUp stores the state before the layers, so that no layer can delay it or make it fail.
func (l *Loop) backUp(ctx context.Context, why reason) (*api.Backup, error) {
	limited, cancel := untilStalled(ctx, transferTimeout) // Layers have a timeout for each part.
	defer cancel()
	store := l.target.Store
	existing, err := listEntries(limited, store)
	if err != nil {
		return nil, err
	}
	started := time.Now()
	state, key, err := l.source(limited)
	if err != nil {
		return nil, err
	}
	s := seriesOf(state)
	existing = authenticate(limited, store, existing, state, key)
	folder := newLayerFolder(store, s.cluster, key)
	layers := layersToBackUp(state)
	if why == resumed {
		if last := l.resume(limited, existing, s, key); !last.IsZero() {
			if started.Sub(last) < l.target.Every {
				return nil, l.complete(ctx, folder, layers, last, last)
			}
			l.recordPrevious(last)
		}
	}
	ids := layerIDs(key, layers)
	b, err := write(limited, store, nextName(existing, s, started), state, ids, key)
	if err != nil {
		return nil, err
	}
	b.To = l.target.To
	l.logger.Info("verified a backup", "name", b.Name, "bytes", b.Size, "jobs", b.Jobs)
	l.noteSaved(state)
	obsolete := l.replaceInterim(existing, s, b.Name, why)
	if why == interim { // An interim backup must not shift the schedule.
		started = l.nextAttempt().Add(-l.target.Every) // complete adds the interval again.
	}
	if err := l.complete(ctx, folder, layers, started, b.Verified); err != nil {
		return &b, err
	}
	if err := deleteFiles(ctx, store, obsolete); err != nil {
		return &b, err
	}
	return &b, deleteUnusedLayers(ctx, folder, s.cluster, ids)
}

// resume returns when the newest backup of the series was verified, and notes what that has: the previous leader may
// have owed an interim backup. It returns the zero time if it can't tell, because an extra backup is harmless.
func (l *Loop) resume(ctx context.Context, existing []entry, s series, key *seal.Key) time.Time {
	i := slices.IndexFunc(existing, func(e entry) bool { return e.series == s && e.authentic && !e.foreign })
	if i < 0 {
		return time.Time{}
	}
	m, err := readManifest(ctx, l.target.Store, existing[i].name, key)
	if err != nil || m.Verified.After(time.Now().Add(retryDelay)) { // The previous leader's clock may be far ahead.
		return time.Time{}
	}
	saved, err := readState(ctx, l.target.Store, m.Backup, key)
	if err != nil {
		return time.Time{}
	}
	l.noteSaved(saved)
	return m.Verified
}

// complete adds the layers to a backup of the state, and schedules the next attempt. Only a backup with all of its
// layers counts as verified, so that the alert for overdue backups covers them.
func (l *Loop) complete(ctx context.Context, folder layerFolder, layers []images.UsedLayer,
	started, verified time.Time) error {
	err := l.backUpLayers(ctx, folder, layers)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.due = started.Add(l.target.Every)
	l.onlyLayers = err != nil
	if l.onlyLayers {
		l.due = time.Now().Add(min(layerRetryDelay, time.Until(l.due)))
		return err
	}
	l.status.LastVerified = verified
	l.status.Unknown = false
	return nil
}

// recordPrevious records when the previous leader verified its last backup.
func (l *Loop) recordPrevious(verified time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.onlyLayers {
		l.status.LastVerified = verified
		l.status.Unknown = false
	}
}

// recordOutcome updates the status after an attempt. It logs only the first of consecutive failures and the next
// success.
func (l *Loop) recordOutcome(err error, written bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	failing := l.status.Error != ""
	switch {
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
	// If only a layer or a deletion failed, more backups of the state would just add files.
	_, layersFailed := errors.AsType[layersError](err)
	stateBackedUp := written || layersFailed
	if err != nil && !stateBackedUp {
		l.due = time.Now().Add(retryDelay)
		l.onlyLayers = false
	}
}
