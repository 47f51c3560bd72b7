// Package shutdown stops a node's instances before its machine goes down. The next agent starts them again.
package shutdown

import (
	"context"
	"fmt"
	"slices"
	"time"

	"cube/api"
	"cube/client/core/instance"
	"cube/client/core/runner"
	"cube/internal/lib/signal"
)

const (
	// interval is how often to look at what is left.
	interval = 100 * time.Millisecond
	// margin is what a busy engine gets on top of the times in the task file.
	margin = time.Minute
)

// Stopper stops the instances. The zero value is ready to use.
type Stopper struct {
	begun bool // only for the runner's goroutine
}

// Feature lets nothing but poststop hooks start once Run has been called.
func (s *Stopper) Feature() *runner.Feature {
	return &runner.Feature{MayStart: func(_ *runner.Loop, a *instance.Allocation) bool {
		return !s.begun || a.Stage() == instance.StageCleanup
	}}
}

// Run returns once all instances have stopped, except for those whose engine is gone. An instance stops after those
// that depend on it. If no instance stops within the time that the slowest may take, Run stops the rest regardless of
// the order. If that doesn't help, it returns an error.
func (s *Stopper) Run(ctx context.Context, r *runner.Handle) error {
	var before int
	var deadline time.Time
	inOrder := true
	for {
		var left, needed int
		var longest time.Duration
		err := r.PostAndWait(ctx, func(r *runner.Loop) {
			s.begun = true
			r.HaltStarts()
			active := activeAllocations(r)
			left = len(active)
			for _, a := range active {
				if t := r.Task(a); t != nil {
					longest = max(longest, t.TimeToStop())
				}
				if inOrder && isNeeded(r, a, active) {
					needed++
				} else {
					stop(r, a)
				}
			}
		})
		switch {
		case err != nil || left == 0:
			return err
		case left != before:
			before = left
			deadline = time.Now().Add(longest + margin)
		case time.Now().After(deadline) && needed > 0:
			inOrder = false
			deadline = time.Now().Add(longest + margin)
		case time.Now().After(deadline):
			return fmt.Errorf("%d did not stop within %s", left, longest+margin)
		}
		signal.Pause(ctx, interval)
	}
}

func activeAllocations(r *runner.Loop) []*instance.Allocation {
	return slices.DeleteFunc(slices.Collect(r.Allocations()), func(a *instance.Allocation) bool {
		active := a.MayHaveProcesses() || r.IsLaunching(a)
		return !active || r.EngineGone(a)
	})
}

// isNeeded reports whether one of the active allocations depends on a's task.
func isNeeded(r *runner.Loop, a *instance.Allocation, active []*instance.Allocation) bool {
	return slices.ContainsFunc(active, func(other *instance.Allocation) bool {
		if other.Job() != a.Job() {
			return false
		}
		t := r.Task(other)
		return t != nil && slices.ContainsFunc(t.DependsOn, func(d api.Dependency) bool { return d.Task == a.Task() })
	})
}

func stop(r *runner.Loop, a *instance.Allocation) {
	if pause := r.PauseOf(a); pause != nil {
		pause.Interrupt()
	}
	r.StepIfChanged(a, instance.ShuttingDown{})
}
