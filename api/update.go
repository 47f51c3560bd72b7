package api

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"time"

	"cube/api/brief"
	"cube/api/reason"
)

// Update defines how a new version of a task is rolled out. Changes that do not need a new instance (see SameInstance)
// are applied in place.
type Update struct {
	// MaxParallel is the number of slots to update at a time. It must be at least 1. A slot's update is complete once
	// its new instance is healthy. With 1, a task that keeps no data may still start two new instances at a time
	// beside the old ones, unless OneAtATime is set. Writing max_parallel = 1 sets it.
	MaxParallel int
	OneAtATime  bool `json:",omitempty"`
	// Order controls when the old instance is stopped. OrderStopFirst stops it before the new instance starts.
	// OrderStartFirst waits until the new instance is healthy, which requires enough resources to run both. OrderAuto
	// lets the scheduler decide.
	Order string
	// MinHealthyTime is how long an instance must run before it can be considered healthy. An instance without health
	// checks becomes healthy as soon as this time has elapsed.
	MinHealthyTime time.Duration
	// HealthyDeadline is how long an instance has to become healthy once it has started. If the deadline is exceeded,
	// the deployment fails.
	HealthyDeadline time.Duration
	// ProgressDeadline is how long the deployment can go without progress before it fails.
	ProgressDeadline time.Duration
	// Canary is the number of new instances to run alongside the old ones until the deployment is promoted. Zero
	// disables canaries.
	Canary int
	// AutoPromote promotes the deployment once all of the job's canaries are healthy.
	AutoPromote bool
	// AutoRevert reverts to the last stable version when the deployment fails, and NoRevert doesn't. With neither, the
	// job goes back if old instances still serve, and no task with data has started on the new version.
	AutoRevert bool
	NoRevert   bool `json:",omitempty"`
	// IgnoreErrors lets a deployment continue although the task's routes fail more requests than before.
	IgnoreErrors bool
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
		OneAtATime       bool   `json:",omitempty"`
		Order            string `json:",omitempty"`
		MinHealthyTime   time.Duration
		HealthyDeadline  time.Duration `json:",omitempty"`
		ProgressDeadline time.Duration `json:",omitempty"`
		Canary           int           `json:",omitempty"`
		AutoPromote      bool          `json:",omitempty"`
		AutoRevert       bool          `json:",omitempty"`
		NoRevert         bool          `json:",omitempty"`
		IgnoreErrors     bool          `json:",omitempty"`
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

// parallelUnset marks MaxParallel before decoding, to tell an absent value from an explicit 1.
const parallelUnset = math.MinInt

func (u *Update) defaultParallel() {
	switch u.MaxParallel {
	case parallelUnset:
		u.MaxParallel = 1
	case 1:
		u.OneAtATime = true
	}
}

// RollOut returns a human-readable description of how an update would replace the given number of instances. The caller
// passes in the update order that the scheduler would choose.
func (t *Task) RollOut(kind JobType, replaced int, order string) string {
	u := t.Update
	u.Order = order
	pace := fmt.Sprintf("%d at a time", u.MaxParallel)
	if u.MaxParallel >= replaced {
		pace = "all at once"
	} else if order == OrderStartFirst && t.UpdatesInPairs(kind) {
		pace = "2 at a time if memory allows"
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
		text += ". Each new instance must run for at least " + brief.Duration(u.MinHealthyTime)
	}
	switch {
	case kind != JobService:
		return text // Only services have deployments, so deadlines don't apply to other job types.
	case u.AutoRevert, !u.NoRevert && order == OrderStartFirst && !t.KeepsData():
		return text + ". If an instance is not healthy within " + brief.Duration(u.HealthyDeadline) + ", the job is rolled back"
	}
	return text + ". If an instance is not healthy within " + brief.Duration(u.HealthyDeadline) + ", the update stops"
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
			brief.Duration(maxDeadline), brief.Duration(u.HealthyDeadline))
	case u.HealthyDeadline <= u.MinHealthyTime:
		return errorAt("healthy_deadline", "healthy_deadline must be greater than min_healthy_time (%s), got %s",
			brief.Duration(u.MinHealthyTime), brief.Duration(u.HealthyDeadline))
	case u.ProgressDeadline <= 0 || u.ProgressDeadline > maxDeadline:
		return errorAt("progress_deadline", "progress_deadline must be positive and at most %s, got %s",
			brief.Duration(maxDeadline), brief.Duration(u.ProgressDeadline))
	case u.ProgressDeadline < u.HealthyDeadline:
		return errorAt("progress_deadline", "progress_deadline must not be less than healthy_deadline (%s), got %s",
			brief.Duration(u.HealthyDeadline), brief.Duration(u.ProgressDeadline))
	case u.Canary < 0 || u.Canary > MaxTaskInstances:
		return outOfRange("canary", 0, MaxTaskInstances, u.Canary)
	case u.AutoRevert && u.NoRevert:
		return errorAt("auto_revert", "AutoRevert and NoRevert exclude each other")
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
	case u.IgnoreErrors:
		return errorAt("ignore_errors", "ignore_errors is only allowed in %s jobs, not in %s jobs", JobService, kind)
	}
	return nil
}

// UpdatesInPairs reports whether an update may start a second new instance while it judges the first.
func (t *Task) UpdatesInPairs(kind JobType) bool {
	if t.Update.MaxParallel != 1 || t.Update.OneAtATime || t.Update.Canary > 0 {
		return false
	}
	return t.Count > 1 && !t.KeepsData() && t.StopsFirst(kind) == ""
}

// StopsFirst returns the reason why an update must stop the old instance before starting the new one, or "" if the two
// can run side by side. An empty result does not guarantee start-first: OrderAuto still uses stop-first if there is not
// enough capacity for both instances.
func (t *Task) StopsFirst(kind JobType) Reason {
	switch {
	case kind != JobService:
		return reason.OrderJobType.New(string(kind))
	case t.Update.Order == OrderStartFirst:
		return ""
	case t.Update.Order == OrderStopFirst:
		return reason.OrderSet.New("update")
	}
	for i := range t.Volumes {
		if v := &t.Volumes[i]; v.OneWriter() {
			return reason.OrderVolume.New(v.Source)
		}
	}
	if locked := t.LockedDirectories(); len(locked) > 0 {
		return reason.OrderShared.New(locked[0])
	}
	if paths := t.WrittenHostPaths(); len(paths) > 0 {
		return reason.OrderHostPath.New(paths[0].Source)
	}
	// A static port requires stop-first. The new instance could use the same port on another node, but the task's
	// address would then change with every update.
	for _, p := range t.Ports {
		if p.Static != 0 {
			return reason.OrderStaticPort.New(p.Static)
		}
	}
	switch {
	case t.hasFixedAddress():
		return reason.OrderAddress.New()
	case len(t.Devices) > 0:
		return reason.OrderDevices.New()
	case t.Migrate.Order == OrderStopFirst:
		return reason.OrderSet.New("migrate")
	case t.Disconnect.Tolerated() && !t.Disconnect.Replace:
		return reason.OrderNoReplace.New()
	case TraitsOf(t.Driver).HostNetwork() && len(t.Ports) == 0:
		return reason.OrderHostNetwork.New(t.Driver)
	case NetworkModeOf(t.Config) == ModeHost && len(t.Ports) == 0, t.NetworkOwner() != "":
		return reason.OrderHostNetwork.New("network_mode")
	}
	return ""
}

// SameInstance reports whether an instance of task a can be updated to task b without being replaced. The count,
// placement, dependency, check, restart, update, drain and meta settings, among others, can be updated in place. See
// Task.instance for the full list.
func SameInstance(a, b *Task) bool { return sameJSON(a.instance(), b.instance()) }

// RunsAlike reports whether an update from task a to task b neither replaces nor reloads an instance. a may be nil.
func RunsAlike(a, b *Task) bool { return a != nil && SameInstance(a, b) && !NeedsReload(a, b) }

// SameLineage reports whether batch instances that completed under task a still count as complete under task b. Unlike
// SameInstance, it also compares meta. The state machine calls it when applying log entries, so its behavior must not
// change between releases.
func SameLineage(a, b *Task) bool {
	bothUseAPI := a.API != nil && b.API != nil
	if bothUseAPI && a.API.Role == b.API.Role { // It is the same work, whichever user submits it.
		a = new(*a)
		a.API = b.API
	}
	return SameInstance(a, b) && sameJSON(a.Meta, b.Meta)
}

// instance returns a copy of the task without the settings that can change while an instance is running.
func (t *Task) instance() *Task {
	c := *t
	c.Count = 0
	c.Parallel = 0
	c.Pull = ""
	c.Database = nil
	c.ImageVolumes = nil
	c.ImagePorts = nil
	c.Aliases = nil
	c.Scale = nil
	c.Constraints = nil
	c.Affinities = nil
	c.Spreads = nil
	c.Restart = Restart{}
	c.Reschedule = Reschedule{}
	c.Checks = nil
	c.Update = Update{}
	c.DependsOn = nil
	c.Release = nil
	c.Meta = nil
	c.ShutdownDelay = 0
	c.MaxRunDuration = 0
	c.Migrate = Migrate{}
	c.Disconnect = Disconnect{}
	c.Routes = nil
	c.Exposes = nil
	c.Drain = nil
	c.Volumes = onlyMounts(c.Volumes)
	c.Ports = slices.Clone(c.Ports)
	for i := range c.Ports {
		if !c.Ports[i].IsPublic() {
			c.Ports[i].Public = nil
		}
		c.Ports[i].At = 0
		c.Ports[i].Allow = nil
		c.Ports[i].OnUnhealthy = ""
		c.Ports[i].NoCheck = false
	}
	c.Templates = withoutLiveContent(c.Templates)
	c.Parts = slices.Clone(c.Parts)
	for i := range c.Parts {
		c.Parts[i].ImageVolumes = nil
		c.Parts[i].Templates = withoutLiveContent(c.Parts[i].Templates)
	}
	return &c
}

// sameJSON compares the JSON encodings of a and b, so nil equals an empty map and 3 equals 3.0.
func sameJSON(a, b any) bool {
	x, errX := json.Marshal(a)
	y, errY := json.Marshal(b)
	return errX == nil && errY == nil && bytes.Equal(x, y)
}

// SameTask reports whether two tasks are equal.
func SameTask(a, b *Task) bool { return sameJSON(a, b) }
