package api

import (
	"slices"
	"time"

	"cube/api/brief"
)

// Values of Reschedule.DelayFunction, which defines how the delay grows from one replacement to the next.
const (
	DelayConstant    = "constant"    // always Delay
	DelayExponential = "exponential" // doubles each time
	DelayFibonacci   = "fibonacci"   // the sum of the two previous delays
)

// DelayFunctions returns the names of the supported delay functions.
func DelayFunctions() []string { return []string{DelayConstant, DelayExponential, DelayFibonacci} }

// Reschedule defines how an instance is replaced after it has reached its restart limit. The replacement runs on
// another node if possible. The delay is reset after an instance has run for MaxDelay.
type Reschedule struct {
	Attempts      int           // number of replacements allowed within Interval; -1 means unlimited
	Interval      time.Duration `json:",omitempty"` // window for counting attempts, starting at the first failure
	Delay         time.Duration // delay before the first replacement
	DelayFunction string
	MaxDelay      time.Duration // maximum delay
}

// Rescheduling returns the task's effective reschedule policy for the given job type.
func (t *Task) Rescheduling(kind JobType) Reschedule {
	if t.Reschedule == (Reschedule{}) && !t.MayEnd() {
		return DefaultReschedule(kind)
	}
	return t.Reschedule
}

// validate checks a reschedule policy from a task file. Instances are only rescheduled after they fail, so enabling
// rescheduling requires a restart policy in fail mode or a maximum run duration.
func (r Reschedule) validate(t *Task) error {
	switch {
	case r == (Reschedule{}):
		return nil
	case r.Attempts < -1 || r.Attempts > MaxTaskInstances:
		return errorAt("attempts", "attempts must be between 0 and %d, or -1 for no limit, got %d", MaxTaskInstances,
			r.Attempts)
	case r.Attempts < 0 && r.Interval != 0:
		return errorAt("interval", "\"interval\" requires \"attempts\" to be set (the default is unlimited)")
	case r.Attempts > 0 && !inRange(r.Interval, minInterval, year):
		return outOfRange("interval", minInterval, year, r.Interval)
	case r.Delay < 0 || r.Delay > maxTimeout:
		return outOfRange("delay", 0, maxTimeout, r.Delay)
	case r.Attempts < 0 && r.Delay < minInterval:
		return errorAt("delay", "delay must be at least %s when attempts are unlimited, got %s", brief.Duration(minInterval),
			brief.Duration(r.Delay))
	case r.MaxDelay < r.Delay || r.MaxDelay > maxTimeout:
		return errorAt("max_delay", "max_delay must be between delay (%s) and %s, got %s", brief.Duration(r.Delay),
			brief.Duration(maxTimeout), brief.Duration(r.MaxDelay))
	case !slices.Contains(DelayFunctions(), r.DelayFunction):
		return notOneOf("delay_function", r.DelayFunction, DelayFunctions()...)
	case r.Attempts != 0 && t.Restart.Mode != RestartFail && t.MaxRunDuration == 0:
		return errorAt("",
			"reschedule requires a restart limit: add restart { attempts = 3, mode = \"fail\" }")
	}
	return nil
}
