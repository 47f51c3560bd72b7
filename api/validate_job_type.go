package api

import (
	"fmt"
	"time"
)

// validateKind rejects settings that the job type does not support.
func (t *Task) validateKind(kind JobType) error {
	switch d := t.MaxRunDuration; {
	case d == 0:
	case !kind.Completes():
		return errorAt("max_run_duration",
			"max_run_duration is only allowed in batch and sysbatch jobs: a %s job runs until it is stopped", kind)
	case d < time.Second || d > maxRun:
		return outOfRange("max_run_duration", time.Second, maxRun, d)
	}
	if err := t.Disconnect.validateFor(kind); err != nil {
		return in("disconnect", err)
	}
	if !kind.EveryNode() {
		return nil
	}
	switch {
	case t.Count != 1: // Count defaults to 1, so any other value was set explicitly.
		return errorAt("count", "count is not allowed in a %s job, which runs one instance on every node", kind)
	case len(t.Affinities) > 0:
		return errorAt("affinity",
			"affinity is not allowed in a %s job, which runs on every node: use constraint to exclude nodes", kind)
	case len(t.DependsOn) > 0:
		return in(fmt.Sprintf("depends_on %q", t.DependsOn[0].Task),
			errorAt("", "%w", Errorf(CodeNotSupported, "depends_on is not supported in a %s job yet", kind)))
	case len(t.Spreads) > 0:
		return errorAt("spread", "spread is not allowed in a %s job, which runs one instance on every node", kind)
	}
	return nil
}
