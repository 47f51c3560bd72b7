package wording

import (
	"fmt"

	"cube/api"
)

// ScaleWarning returns a warning if submitting next would undo the most recent scaling of current, and "" otherwise.
// current is nil if the job doesn't exist yet.
func ScaleWarning(current, next *api.Job) string {
	if current == nil || current.Scaled == nil {
		return ""
	}
	parts := api.ReasonParts(current.Scaled.What)
	if len(parts) == 0 {
		return ""
	}
	name := arguments(parts[0].Args).text(1)
	before, after := current.Task(name), next.Task(name)
	if before == nil || after == nil || before.Count == after.Count || after.Scale != nil {
		return ""
	}
	if before.Scale != nil {
		return fmt.Sprintf("This file turns off autoscaling for %s and changes its count from %d to %d", name,
			before.Count, after.Count)
	}
	who := current.Scaled.By
	if who == "" {
		who = "Someone"
	}
	return fmt.Sprintf("%s manually scaled %s. This file sets the count to %d", who, Reason(current.Scaled.What),
		after.Count)
}
