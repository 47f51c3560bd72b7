package client

import (
	"runtime"
	"testing"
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
