package client

import (
	"runtime"
	"testing"
	"time"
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
