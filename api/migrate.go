package api

import (
	"cmp"
	"time"

	"cube/api/brief"
)

// Migrate controls how instances are migrated off a draining node.
type Migrate struct {
	MaxParallel int    // maximum number of instances to migrate at once
	Order       string // OrderStartFirst or OrderStopFirst
	// MinHealthyTime is how long a replacement must run before it is considered healthy. It defaults to the value in
	// the task's update block.
	MinHealthyTime time.Duration `json:",omitempty"`
	// HealthyDeadline is how long to wait for a replacement to become healthy before migrating other instances anyway.
	// It defaults to the value in the task's update block, extended if necessary to accommodate MinHealthyTime.
	HealthyDeadline time.Duration `json:",omitempty"`
}

// MigrateTimes returns the effective min_healthy_time and healthy_deadline for migrations. Unset values fall back to
// the update block.
func (t *Task) MigrateTimes() (minHealthy, deadline time.Duration) {
	minHealthy, deadline = t.Update.MinHealthyTime, t.Update.HealthyDeadline
	if m := t.Migrate.MinHealthyTime; m != 0 {
		minHealthy, deadline = m, max(deadline, 2*m)
	}
	return minHealthy, cmp.Or(t.Migrate.HealthyDeadline, deadline)
}

// IsZero reports whether all settings have their default values, in which case the block is omitted from JSON output.
// See Update.IsZero.
func (m Migrate) IsZero() bool { return m == DefaultMigrate() }

// UnmarshalJSON applies defaults for missing keys and rejects unknown keys.
func (m *Migrate) UnmarshalJSON(b []byte) error {
	type plain Migrate // avoids infinite recursion
	p := plain(DefaultMigrate())
	if err := DecodeJSON(b, &p); err != nil {
		return err
	}
	*m = Migrate(p)
	return nil
}

func (t *Task) validateMigrate() error {
	m := t.Migrate
	minHealthy, deadline := t.MigrateTimes()
	switch {
	case m.MaxParallel < 1 || m.MaxParallel > MaxTaskInstances:
		return outOfRange("max_parallel", 1, MaxTaskInstances, m.MaxParallel)
	case m.Order != OrderStartFirst && m.Order != OrderStopFirst:
		return notOneOf("order", m.Order, OrderStartFirst, OrderStopFirst)
	case m.MinHealthyTime < 0 || m.MinHealthyTime > maxTimeout:
		return outOfRange("min_healthy_time", 0, maxTimeout, m.MinHealthyTime)
	case m.HealthyDeadline < 0 || m.HealthyDeadline > maxDeadline:
		return errorAt("healthy_deadline", "healthy_deadline must be positive and at most %s, got %s",
			brief.Duration(maxDeadline), brief.Duration(m.HealthyDeadline))
	case m.HealthyDeadline > 0 && deadline <= minHealthy:
		return errorAt("healthy_deadline", "healthy_deadline must be greater than min_healthy_time (%s), got %s",
			brief.Duration(minHealthy), brief.Duration(deadline))
	}
	return nil
}
