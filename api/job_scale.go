package api

import (
	"slices"
	"strings"
	"time"
)

// Scaling records a change to a task's count. Scaling does not create a new job version because the instance
// specification is unchanged.
type Scaling struct {
	At   time.Time // when the task was scaled, according to the leader's clock
	By   string
	What Reason // the task, its old count, its new count and the autoscaler's reason
}

// ScaleRequest changes a task's instance count.
type ScaleRequest struct {
	Task       string `json:",omitempty"` // optional if the job has only one task
	Count      int
	CheckIndex *uint64 `json:",omitempty"` // see RevertRequest.CheckIndex
}

// CheckScale returns the index of the task to scale, or an error if it cannot be scaled. The task name may be empty if
// the job has only one task.
func (j *Job) CheckScale(task string, count int) (int, error) {
	var names []string
	for _, t := range j.Tasks {
		names = append(names, t.Name)
	}
	index := slices.Index(names, task)
	switch {
	case count < 0 || count > MaxTaskInstances:
		return 0, Errorf(CodeInvalid, "%w", outOfRange("count", 0, MaxTaskInstances, count))
	case j.OneOff != nil:
		return 0, j.CheckNotOneOff()
	case j.Stopped:
		return 0, Errorf(CodeConflict, "job %.80q is stopped: start it with 'cube task run' first", j.Name)
	case j.Type.EveryNode():
		return 0, Errorf(CodeInvalid, "job %.80q cannot be scaled: a %s job runs one instance on every node", j.Name,
			j.Type)
	case task == "" && len(names) == 1:
		return 0, nil
	case task == "":
		return 0, Errorf(CodeInvalid,
			"job %.80q has %d tasks: specify a task, such as %s/%s", j.Name, len(names), j.Name, names[0])
	case index < 0:
		return 0, Errorf(CodeNotFound, "job %.80q has no task %.80q. Available: %s", j.Name, task, strings.Join(names,
			", "))
	}
	return index, nil
}
