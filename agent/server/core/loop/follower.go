package loop

import (
	"context"
	"reflect"
	"sync"
	"time"

	"cube/api"
	"cube/fsm"
	"cube/internal/lib/signal"
)

// Follower keeps a leader's work in line with a part of the cluster's settings. It does no work while the cluster is
// on hold, because a restored cluster may only be a drill. Its methods are safe for concurrent use.
type Follower[T any] struct {
	Leadership context.Context
	Machine    *fsm.Machine
	// Part selects the settings that the work depends on.
	Part func(*api.Settings) any
	// Build prepares the work for the settings in a snapshot, and starts nothing. ctx ends when they change.
	Build func(ctx context.Context, snapshot *fsm.Snapshot) T
	// Work may return early if it has nothing to do.
	Work func(context.Context, T) error

	mu     sync.Mutex
	latest *generation[T] // guarded by mu
}

// generation is the work for one version of the settings.
type generation[T any] struct {
	value  T
	part   any
	held   bool
	ctx    context.Context
	cancel context.CancelFunc
}

// Current returns what was built for the current settings. Its work may not have begun yet.
func (f *Follower[T]) Current() T { return f.refresh().value }

func (f *Follower[T]) refresh() *generation[T] {
	f.mu.Lock()
	defer f.mu.Unlock()
	snapshot := f.Machine.Snapshot()
	next := &generation[T]{part: f.Part(snapshot.Settings()), held: snapshot.Held()}
	if old := f.latest; old != nil {
		if old.held == next.held && reflect.DeepEqual(old.part, next.part) {
			return old
		}
		old.cancel()
	}
	next.ctx, next.cancel = context.WithCancel(f.Leadership)
	next.value = f.Build(next.ctx, snapshot)
	f.latest = next
	return next
}

// Run runs the work, and starts it again whenever its settings change. It returns once the leadership has ended or the
// work has failed.
func (f *Follower[T]) Run(ctx context.Context) error {
	var watcher sync.WaitGroup
	defer watcher.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	watcher.Go(func() {
		for ctx.Err() == nil {
			changed := f.Machine.Watch(fsm.WatchKey{Table: fsm.TableSettings})
			f.refresh()
			signal.Wait(ctx, changed, time.Time{})
		}
	})
	for f.Leadership.Err() == nil {
		g := f.refresh()
		if !g.held {
			err := f.Work(g.ctx, g.value)
			// Ignore the error of outdated work, because the new settings may have caused it.
			isCurrent := f.refresh() == g
			if isCurrent && err != nil {
				return err
			}
		}
		<-g.ctx.Done()
	}
	return nil
}
