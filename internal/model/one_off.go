package model

import (
	"time"

	"cube/api"
)

// ConsolePlacementTimeout is how long a console may wait for a node. It leaves time for an instance to stop.
const ConsolePlacementTimeout = 2 * time.Minute

// OneOffRun is the state of a one-off job.
type OneOffRun struct {
	Job    *api.Job
	Status api.OneOffStatus
	// Active is set as long as the container may exist, now or later. This includes failed runs that are still
	// stopping, or whose node is down.
	Active     bool
	Allocation api.ID // 0 if it has not been placed
	DownNode   string // what selects its node, if that is down; see api.VolumeData.LostNode
}

// Task returns the name of the task that is run.
func (r *OneOffRun) Task() string { return r.Job.Tasks[0].Name }

// LaunchName returns the name for a child job: the parent's name followed by the scheduled time in UTC, truncated to
// the minute.
func LaunchName(parent string, due time.Time) string {
	return parent + due.UTC().Format("-20060102-1504")
}
