package command

import (
	"fmt"
	"time"

	"cube/api"
)

// condition is what a monitor waits for, such as all instances of a job being healthy. It does not do I/O or read the
// clock. It is not safe for concurrent use.
type condition interface {
	// observe updates the condition with the result of a job query. status is nil if err is set.
	observe(status *api.JobStatus, err error, now time.Time)
	// lines returns the instances to show, in order.
	lines() []instanceLine
	check(now time.Time) outcome
	// timedOut returns the outcome to report if the wait times out.
	timedOut() outcome
}

// outcome is the result of checking a condition.
type outcome struct {
	state       conditionState
	summary     string    // summary starts with a lowercase letter. It is empty until the condition is resolved.
	reasons     []string  // reasons explains why the condition is not met. The strings are safe to print.
	recheckAt   time.Time // when to check again if nothing changes; zero means never
	hasDeadline bool      // true if the wait is bounded by a deployment's deadline
}

type conditionState int

const (
	waiting conditionState = iota
	met
	unmet // the condition is unlikely to ever be met
)

func metOutcome(format string, args ...any) outcome {
	return outcome{state: met, summary: fmt.Sprintf(format, args...)}
}

func unmetOutcome(summary string, reasons ...string) outcome {
	return outcome{state: unmet, summary: summary, reasons: reasons}
}
