package rollout

import (
	"maps"
	"slices"
	"time"

	"cube/api"
	"cube/api/reason"
	"cube/internal/model"
)

// pace sums up a task's instances that have replaced others in this deployment.
type pace struct {
	first int64          // when the first was placed, in Unix nanoseconds
	total time.Duration  // what they took to become healthy, added up
	plans map[uint64]int // how many each plan has placed, by its log index
}

func (j *assessment) notePace(c *count, row *model.AllocationRow) {
	if c.pace == nil || row.Version != j.d.Version || row.Replaces == 0 || !j.isNew(row) {
		return
	}
	c.pace.first = min(c.pace.first, row.CreatedAt)
	c.pace.plans[row.CreateIndex]++
	// A healthy instance's last change is usually that it became healthy.
	c.pace.total += min(time.Duration(row.ModifiedAt-row.CreatedAt), c.task.Update.HealthyDeadline)
}

// checkPace keeps the deployment open for as long as replacing the task's instances one at a time would have taken.
// Otherwise, pairs would let a version through that crashes or fails requests in the time that they save.
func (j *assessment) checkPace(c *count) {
	if c.pace == nil || c.outdated || !slices.Contains(slices.Collect(maps.Values(c.pace.plans)), 2) {
		return
	}
	c.Early = true
	if end := time.Unix(0, c.pace.first).Add(c.pace.total); end.After(j.now) {
		j.watchEnd = api.Earliest(j.watchEnd, end)
	}
}

// watch fills in the outcome for a deployment that only waits for watchEnd. That counts as progress.
func (j *assessment) watch(v *Outcome) {
	v.Reason = reason.StillWatching.New()
	deadline := j.job.Tasks[0].Update.ProgressDeadline
	for _, t := range j.job.Tasks {
		deadline = min(deadline, t.Update.ProgressDeadline)
	}
	v.Deadline = j.watchEnd.Add(deadline)
	storeAt := j.d.ProgressAt.Add(max(deadline/maxExtensions, time.Second))
	j.extendAt = api.Earliest(j.watchEnd, storeAt)
	if j.d.Reason != v.Reason || !j.now.Before(storeAt) {
		v.Step = model.StepProgress
	}
}
