package wording

import (
	"cmp"
	"fmt"

	"cube/api"
	"cube/api/reason"
)

// ScaleWarnings warns if next would undo the most recent scaling of a job. versions are the job's, newest first, and
// there are none if it doesn't exist yet. change is what next comes from, such as "file" or "revert".
func ScaleWarnings(versions []*api.Job, next *api.Job, change string) []api.Problem {
	scaled := lastScaling(versions)
	if scaled == nil {
		return nil
	}
	name, _, count, _, _ := reason.Scaled.Parse(scaled.What)
	before, after := versions[0].Task(name), next.Task(name)
	if before == nil || after == nil {
		return nil
	}
	if before.Count != count || after.Count == count || after.Scale != nil {
		return nil
	}
	summary := fmt.Sprintf("%s manually scaled %s. This %s sets the count to %d",
		cmp.Or(scaled.By, "someone"), Reason(scaled.What), change, after.Count)
	if before.Scale != nil {
		summary = fmt.Sprintf("this %s turns off autoscaling for %s and changes its count from %d to %d", change, name,
			before.Count, after.Count)
	}
	return []api.Problem{JobWarning(next.Name, summary, "")}
}

// lastScaling looks past the versions that have kept the count without a file, such as those of a restart or a new
// secret.
func lastScaling(versions []*api.Job) *api.Scaling {
	for _, v := range versions {
		if v.Scaled != nil {
			return v.Scaled
		}
		if v.Origin == "" && !v.Stopped {
			break
		}
	}
	return nil
}
