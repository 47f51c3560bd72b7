// Package background keeps a stalled disk from blocking code that has more urgent work, such as serving traffic. It
// also makes short goroutines cheaper, and runs the writer of a pipe.
package background

import (
	"context"
	"sync"
	"time"

	"cube/internal/lib/signal"
)

const (
	// maxRunWait is long enough for a healthy disk, and too short for a user to notice.
	maxRunWait = 20 * time.Millisecond
	// flushTimeout is long enough for a busy disk.
	flushTimeout = time.Second
)

// Task runs a function that may block on a disk, such as one that saves the latest value of something. Runs never
// overlap. A Task is safe for concurrent use, and only has a goroutine while the function runs.
type Task struct {
	f func()

	mu      sync.Mutex
	done    chan struct{} // closed when no run is left; nil while idle
	overdue time.Time     // when callers stop waiting for done
	again   bool          // another run was requested during the current one
}

// NewTask returns a task that runs f.
func NewTask(f func()) *Task { return &Task{f: f} }

// Run makes sure that a run begins after the call. If the disk is healthy, that run has ended when Run returns. A
// stall only delays the calls in its first 20 ms, and all calls during the stall share one run after it.
func (t *Task) Run() {
	t.mu.Lock()
	t.again = t.done != nil
	if t.done == nil {
		t.done = make(chan struct{})
		t.overdue = time.Now().Add(maxRunWait)
		go t.work()
	}
	done, overdue := t.done, t.overdue
	t.mu.Unlock()
	signal.Wait(context.Background(), done, overdue)
}

func (t *Task) work() {
	for again := true; again; {
		t.f()
		t.mu.Lock()
		again = t.again
		if !again {
			close(t.done)
			t.done = nil
		}
		t.again = false
		t.mu.Unlock()
	}
}

// Flush waits up to a second for the requested runs to end. Call it before the process exits.
func (t *Task) Flush() {
	t.mu.Lock()
	done := t.done
	t.mu.Unlock()
	if done != nil {
		signal.Wait(context.Background(), done, time.Now().Add(flushTimeout))
	}
}
