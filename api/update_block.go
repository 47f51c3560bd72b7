package api

import (
	"encoding/json"
	"fmt"
	"time"
)

// Update defines how a new version of a task is rolled out. Changes that do not need a new instance (see SameInstance)
// are applied in place.
type Update struct {
	// MaxParallel is the number of slots to update at a time. It must be at least 1. A slot's update is complete once
	// its new instance is healthy.
	MaxParallel int
	// Order controls when the old instance is stopped. OrderStopFirst stops it before the new instance starts.
	// OrderStartFirst waits until the new instance is healthy, which requires enough resources to run both. OrderAuto
	// lets the scheduler decide.
	Order string
	// MinHealthyTime is how long an instance must run before it can be considered healthy. An instance without health
	// checks becomes healthy as soon as this time has elapsed.
	MinHealthyTime time.Duration
	// HealthyDeadline is how long an instance has to become healthy after it is placed. If the deadline is exceeded,
	// the deployment fails.
	HealthyDeadline time.Duration
	// ProgressDeadline is how long the deployment can go without a new healthy instance before it fails.
	ProgressDeadline time.Duration
	// Canary is the number of new instances to run alongside the old ones until the deployment is promoted. Zero
	// disables canaries.
	Canary int
	// AutoPromote promotes the deployment once all of the job's canaries are healthy.
	AutoPromote bool
	// AutoRevert reverts to the last stable version when the deployment fails.
	AutoRevert bool
}

// Values of Update.Order and Migrate.Order.
const (
	OrderStopFirst  = "stop-first"  // the new instance starts once the old one has stopped
	OrderStartFirst = "start-first" // the old instance stops once the new one is healthy
	// OrderAuto uses start-first whenever possible (see Task.StopsFirst). It is only valid for updates.
	OrderAuto = "auto"
)

// IsZero reports whether all settings have their default values. If so, the block is omitted from JSON, so a task
// encodes the same way whether it has no update block or spells out the defaults.
func (u Update) IsZero() bool { return u == DefaultUpdate() }

// MarshalJSON omits all default values except MinHealthyTime. See IsZero.
func (u Update) MarshalJSON() ([]byte, error) {
	out := struct {
		MaxParallel      int    `json:",omitempty"`
		Order            string `json:",omitempty"`
		MinHealthyTime   time.Duration
		HealthyDeadline  time.Duration `json:",omitempty"`
		ProgressDeadline time.Duration `json:",omitempty"`
		Canary           int           `json:",omitempty"`
		AutoPromote      bool          `json:",omitempty"`
		AutoRevert       bool          `json:",omitempty"`
	}(u)
	defaults := DefaultUpdate()
	if out.MaxParallel == defaults.MaxParallel {
		out.MaxParallel = 0
	}
	if out.Order == defaults.Order {
		out.Order = ""
	}
	if out.HealthyDeadline == defaults.HealthyDeadline {
		out.HealthyDeadline = 0
	}
	if out.ProgressDeadline == defaults.ProgressDeadline {
		out.ProgressDeadline = 0
	}
	return json.Marshal(out)
}

// RollOut returns a human-readable description of how an update would replace the given number of instances. The caller
// passes in the update order that the scheduler would choose.
func (t *Task) RollOut(kind JobType, replaced int, order string) string {
	u := t.Update
	u.Order = order
	pace := fmt.Sprintf("%d at a time", u.MaxParallel)
	if u.MaxParallel >= replaced {
		pace = "all at once"
	}
	text := fmt.Sprintf("Instances are replaced %s (%s)", pace, u.Order)
	if n := min(u.Canary, t.Count); n > 0 {
		canaries, promotion := "1 canary", "manual"
		if n > 1 {
			canaries = fmt.Sprintf("%d canaries", n)
		}
		if u.AutoPromote {
			promotion = "automatic"
		}
		text = fmt.Sprintf("The update starts with %s. After %s promotion, instances are replaced %s (%s)",
			canaries, promotion, pace, u.Order)
	}
	if u.MinHealthyTime > 0 {
		text += ". Each new instance must run for at least " + Brief(u.MinHealthyTime)
	}
	switch {
	case kind != JobService:
		return text // Only services have deployments, so deadlines don't apply to other job types.
	case u.AutoRevert:
		return text + ". If an instance is not healthy within " + Brief(u.HealthyDeadline) + ", the job is rolled back"
	}
	return text + ". If an instance is not healthy within " + Brief(u.HealthyDeadline) + ", the update stops"
}

// maxDeadline is the upper limit for update deadlines. It leaves enough time for two instances to become healthy one
// after the other, even with the largest allowed min_healthy_time.
const maxDeadline = 4 * maxTimeout

func (u Update) validate() error {
	switch {
	case u.MaxParallel < 1 || u.MaxParallel > MaxTaskInstances:
		return outOfRange("max_parallel", 1, MaxTaskInstances, u.MaxParallel)
	case u.Order != OrderAuto && u.Order != OrderStopFirst && u.Order != OrderStartFirst:
		return notOneOf("order", u.Order, OrderAuto, OrderStopFirst, OrderStartFirst)
	case u.MinHealthyTime < 0 || u.MinHealthyTime > maxTimeout:
		return outOfRange("min_healthy_time", 0, maxTimeout, u.MinHealthyTime)
	case u.HealthyDeadline <= 0 || u.HealthyDeadline > maxDeadline:
		return errorAt("healthy_deadline", "healthy_deadline must be positive and at most %s, got %s",
			Brief(maxDeadline), Brief(u.HealthyDeadline))
	case u.HealthyDeadline <= u.MinHealthyTime:
		return errorAt("healthy_deadline", "healthy_deadline must be greater than min_healthy_time (%s), got %s",
			Brief(u.MinHealthyTime), Brief(u.HealthyDeadline))
	case u.ProgressDeadline <= 0 || u.ProgressDeadline > maxDeadline:
		return errorAt("progress_deadline", "progress_deadline must be positive and at most %s, got %s",
			Brief(maxDeadline), Brief(u.ProgressDeadline))
	case u.ProgressDeadline < u.HealthyDeadline:
		return errorAt("progress_deadline", "progress_deadline must not be less than healthy_deadline (%s), got %s",
			Brief(u.HealthyDeadline), Brief(u.ProgressDeadline))
	case u.Canary < 0 || u.Canary > MaxTaskInstances:
		return outOfRange("canary", 0, MaxTaskInstances, u.Canary)
	case u.AutoPromote && u.Canary == 0:
		return errorAt("auto_promote", "auto_promote requires canary")
	}
	return nil
}

// validateFor rejects deployment settings for any job type other than service, since only services have deployments.
func (u Update) validateFor(kind JobType) error {
	switch {
	case kind == JobService:
		return nil
	case u.Order == OrderStartFirst:
		return errorAt("order", "order = %q is only allowed in %s jobs, not in %s jobs", u.Order, JobService, kind)
	case u.Canary > 0:
		return errorAt("canary", "canary is only allowed in %s jobs, not in %s jobs", JobService, kind)
	case u.AutoRevert:
		return errorAt("auto_revert", "auto_revert is only allowed in %s jobs, not in %s jobs", JobService, kind)
	}
	return nil
}
