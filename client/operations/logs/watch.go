package logs

import (
	"context"
	"sync/atomic"
	"time"

	"cube/api"
	"cube/client/core/runner"
	"cube/client/driver"
	"cube/client/operations/logs/logstore"
	"cube/internal/lib/share"
	"cube/internal/lib/signal"
)

const (
	watchInterval = 2 * time.Second  // A container can print one log file in this time without losing lines.
	watchRetry    = 15 * time.Second // A copy that fails may have read the whole log.
	maxAppends    = 2                // at once; each keeps the engine busy, and a flood needs one after the other
	fileTimeLag   = time.Second      // A file's time is less exact than those of its lines.
)

// watchedLog is the log of a running container.
type watchedLog struct {
	key       driver.Key
	container logstore.Container
	ctx       context.Context // done when the container has stopped
	cancel    context.CancelFunc

	busy    atomic.Bool // set while a goroutine owns the fields below
	due     driver.LogWatch
	handled time.Time // the last result of due that needs no more work
	failing bool
}

// Watch copies the logs of running containers before their drivers rotate them away, until ctx is done.
func (h *History) Watch(ctx context.Context) {
	for h.cfg.Dir != nil && signal.Pause(ctx, watchInterval) {
		if freed := h.freedAt.Load(); freed != nil && time.Since(*freed) < watchInterval {
			continue // A copy would take the room that a repair needs, and be deleted at once.
		}
		_ = h.cfg.Runner.PostAndWait(ctx, h.checkLogs) // This only fails during a shutdown.
	}
}

func (h *History) checkLogs(r *runner.Loop) {
	running := h.watchRunning(r)
	for handle, w := range h.watched {
		if !running[handle] {
			h.unwatch(handle)
		} else if !w.busy.Load() {
			w.busy.Store(true)
			r.Go(func(*runner.Handle) { h.check(w) })
		}
	}
}

// watchRunning adds the new containers to h.watched, and returns all that belong there.
func (h *History) watchRunning(r *runner.Loop) map[driver.Handle]bool {
	running := make(map[driver.Handle]bool, len(h.watched))
	for a := range r.Allocations() {
		watcher, ok := r.Driver(a).(driver.LogWatcher)
		if !ok || !hasLogs(r, a) {
			continue
		}
		for _, m := range a.Containers() {
			if !m.HasInstance() {
				continue
			}
			handle := m.Instance()
			running[handle] = true
			if h.watched[handle] == nil {
				w := &watchedLog{key: handle.Key, container: containerOf(r, a, handle.Key)}
				w.due = watcher.WatchLog(handle)
				w.ctx, w.cancel = context.WithCancel(r.Context())
				h.watched[handle] = w
			}
		}
	}
	return running
}

// unwatch stops watching a container. It interrupts a copy in progress, so that the final copy needn't wait for it.
func (h *History) unwatch(handle driver.Handle) {
	if w := h.watched[handle]; w != nil {
		w.cancel()
		delete(h.watched, handle)
	}
}

func (h *History) check(w *watchedLog) {
	defer w.busy.Store(false)
	err := h.appendIfDue(w)
	if err != nil && w.ctx.Err() == nil {
		if !w.failing {
			h.cfg.Log.Warn("failed to keep a running instance's logs, retrying", "job", w.container.Job,
				"allocation", w.container.ID, "error", err)
		}
		signal.Pause(w.ctx, watchRetry)
	}
	w.failing = err != nil
}

func (h *History) appendIfDue(w *watchedLog) error {
	ctx, cancel := context.WithTimeout(w.ctx, maxCopyTime)
	defer cancel()
	due, err := w.due(ctx)
	if err != nil {
		return err
	}
	if due.IsZero() || due.Equal(w.handled) {
		return nil
	}
	copied := h.store.CopiedUntil(w.container.Source)
	clockSetBack := copied.After(time.Now())
	if copied.Before(due.Add(fileTimeLag)) || clockSetBack {
		if err := h.append(ctx, w); err != nil {
			return err
		}
	}
	w.handled = due
	return nil
}

func (h *History) append(ctx context.Context, w *watchedLog) error {
	namespace := api.RootNamespaceOf(w.container.Job)
	if err := h.appenders.Wait(ctx, namespace, share.Soft(maxAppends)); err != nil {
		return err
	}
	defer h.appenders.Release(namespace, 1)
	unlock, err := h.writing.Lock(ctx, w.key)
	if err != nil {
		return err
	}
	defer unlock()
	return h.store.Append(ctx, w.container)
}
