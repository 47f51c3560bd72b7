package client

import (
	"context"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"cube/api"
)

func TestRunningInstancesNeedNoGoroutine(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		w.s.place(w.c.NodeID(), job(nil), 0)
		w.after(time.Second)
		before := runtime.NumGoroutine()
		for slot := range uint32(300) {
			w.s.place(w.c.NodeID(), job(nil), slot+1)
		}
		w.after(10 * time.Second)
		w.wantCount(301)
		if after := runtime.NumGoroutine(); after > before {
			t.Errorf("%d goroutines with one instance, %d with 301", before, after)
		}
		t.Logf("%d goroutines with 301 instances, the test's own among them", before)
	})
}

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

func TestDevRemovesInstances(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.tune = func(c *Config) { c.Dev = true }
		w.up()
		w.s.place(w.c.NodeID(), job(nil), 0)
		w.s.place(w.c.NodeID(), job(map[string]any{"ignore_signal": true}, named("deaf")), 0)
		w.s.place(w.c.NodeID(), job(map[string]any{"start_delay": "1h"}, named("slow")), 0)
		w.after(time.Second)
		w.wantCount(2)
		start := time.Now()
		w.down()
		w.wantCount(0)
		if took := time.Since(start); took > api.DefaultKillTimeout+time.Second {
			t.Errorf("shutdown took %v", took)
		}
	})
}
