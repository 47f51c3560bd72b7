package agent

import (
	"context"
	"errors"
	"sync"
)

// stage is a set of blocking functions that are stopped together.
type stage []func(ctx context.Context) error

// runStages runs every function in every stage until ctx is done or any function returns. It then stops the stages in
// order, waiting for each to finish before stopping the next. A stage must therefore be listed before its dependencies.
// All errors are returned, including those that occur during shutdown.
func runStages(ctx context.Context, stages ...stage) error {
	type running struct {
		cancel context.CancelFunc
		wait   sync.WaitGroup
	}
	var (
		runs  = make([]*running, len(stages))
		ended = make(chan struct{}, 1) // signals that a function has returned
		mu    sync.Mutex
		errs  []error // guarded by mu
	)
	for i, s := range stages {
		stageCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
		runs[i] = &running{cancel: cancel}
		for _, f := range s {
			runs[i].wait.Go(func() {
				if err := f(stageCtx); err != nil && !errors.Is(err, context.Canceled) {
					mu.Lock()
					errs = append(errs, err)
					mu.Unlock()
				}
				select {
				case ended <- struct{}{}:
				default: // another function has already returned
				}
			})
		}
	}
	select {
	case <-ctx.Done():
	case <-ended:
	}
	for _, r := range runs {
		r.cancel()
		r.wait.Wait()
	}
	return errors.Join(errs...)
}
