package runner

import (
	"context"
	"testing"
	"testing/synctest"
)

// Callers of PostAndWait read what the function has written, so it must never run after PostAndWait has returned.
func TestPostAndWaitCanceled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		owner := New(Config{})
		go owner.Run(t.Context())
		r := owner.Handle()
		ctx, cancel := context.WithCancel(t.Context())
		finished := false
		err := r.PostAndWait(ctx, func(r *Loop) {
			cancel()
			synctest.Wait() // until the caller has seen the cancellation
			finished = true
		})
		if err != nil || !finished {
			t.Errorf("canceled while the function was running: error %v, finished: %t", err, finished)
		}

		busy := make(chan struct{})
		r.Post(func(r *Loop) { <-busy })
		if r.PostAndWait(ctx, func(r *Loop) { t.Error("the function ran after it was canceled") }) == nil {
			t.Error("canceled while the function was queued: no error")
		}
		close(busy)
		synctest.Wait()
	})
}
