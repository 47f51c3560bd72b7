package client

import (
	"runtime"
	"strings"
	"testing"
	"time"

	"cube/api"
)

func TestRunningInstancesNeedNoGoroutine(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.up()
		w.s.place(w.c.NodeID(), job(nil), 0)
		w.after(time.Second)
		before := goroutinesInBubble(t)
		for slot := range uint32(300) {
			w.s.place(w.c.NodeID(), job(nil), slot+1)
		}
		w.after(10 * time.Second)
		w.wantCount(301)
		if after := goroutinesInBubble(t); len(after) > len(before) {
			t.Errorf("%d goroutines with one instance, %d with 301:\n%s", len(before), len(after),
				strings.Join(after, "\n\n"))
		}
	})
}

// goroutinesInBubble returns the stacks of the test's goroutines. runtime.NumGoroutine would also count those that are
// just exiting, and those that run finalizers.
func goroutinesInBubble(t *testing.T) (stacks []string) {
	dump := make([]byte, 16<<20)
	for stack := range strings.SplitSeq(string(dump[:runtime.Stack(dump, true)]), "\n\n") {
		if header, _, _ := strings.Cut(stack, "\n"); strings.Contains(header, "synctest bubble") {
			stacks = append(stacks, stack)
		}
	}
	if len(stacks) == 0 {
		t.Fatal("the stack dump doesn't say which goroutines are in the bubble")
	}
	return stacks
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
