package client

import (
	"context"
	"testing"
	"testing/synctest"
)

// Callers of postAndWait read what the function has written, so it must never run after postAndWait has returned.
func TestPostAndWaitCanceled(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		ctx, cancel := context.WithCancel(t.Context())
		finished := false
		err := w.c.runner.postAndWait(ctx, func() {
			cancel()
			synctest.Wait() // until the caller has seen the cancellation
			finished = true
		})
		if err != nil || !finished {
			t.Errorf("canceled while the function was running: error %v, finished: %t", err, finished)
		}

		busy := make(chan struct{})
		w.c.runner.post(func() { <-busy })
		if w.c.runner.postAndWait(ctx, func() { t.Error("the function ran after it was canceled") }) == nil {
			t.Error("canceled while the function was queued: no error")
		}
		close(busy)
		synctest.Wait()
	})
}
