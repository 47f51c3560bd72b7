package client

import (
	"context"
	"testing"
	"testing/synctest"
)

// Callers of postAndWait read what the function has written, so it must never run after postAndWait has returned.
func TestPostAndWaitCanceled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		owner := newRunner(runnerConfig{})
		go owner.Run(t.Context())
		r := owner.getHandle()
		ctx, cancel := context.WithCancel(t.Context())
		finished := false
		err := r.postAndWait(ctx, func(r *runner) {
			cancel()
			synctest.Wait() // until the caller has seen the cancellation
			finished = true
		})
		if err != nil || !finished {
			t.Errorf("canceled while the function was running: error %v, finished: %t", err, finished)
		}

		busy := make(chan struct{})
		r.post(func(r *runner) { <-busy })
		if r.postAndWait(ctx, func(r *runner) { t.Error("the function ran after it was canceled") }) == nil {
			t.Error("canceled while the function was queued: no error")
		}
		close(busy)
		synctest.Wait()
	})
}
