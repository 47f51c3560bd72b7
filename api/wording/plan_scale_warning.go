package wording

import (
	"cmp"
	"fmt"

	"cube/api"
	"cube/api/reason"
)

// ScaleWarnings warns if submitting next would undo the most recent scaling of current.
// current is nil if the job doesn't exist yet.
func ScaleWarnings(current, next *api.Job) []api.Problem {
	if current == nil || current.Scaled == nil {
		return nil
	}
	name, _, _, _, _ := reason.Scaled.Parse(current.Scaled.What)
	before, after := current.Task(name), next.Task(name)
	if before == nil || after == nil {
		return nil
	}
	if before.Count == after.Count || after.Scale != nil {
		return nil
	}
	summary := fmt.Sprintf("%s manually scaled %s. This file sets the count to %d",
		cmp.Or(current.Scaled.By, "someone"), Reason(current.Scaled.What), after.Count)
	if before.Scale != nil {
		summary = fmt.Sprintf("this file turns off autoscaling for %s and changes its count from %d to %d", name,
			before.Count, after.Count)
	}
	return []api.Problem{JobWarning(next.Name, summary, "")}
}
