package api

import "time"

// Job and agent defaults.
const (
	DefaultPriority   = 50
	DefaultDatacenter = "dc1"
)

// Task defaults.
const (
	DefaultDriver = "docker"
	DefaultCPU    = 100 // A tenth of a core is enough for a small service and fits on any node.
	DefaultMemory = 128 // MiB; a machine with 1 GiB fits several tasks
	// DefaultMemoryMax is the limit for a task that doesn't set its memory, in MiB. Apache, PostgreSQL and Django all
	// exceed DefaultMemory with their own default settings.
	DefaultMemoryMax = maxMemoryFactor * DefaultMemory
	// DefaultKillTimeout matches Kubernetes. It lets a worker finish its job and a database write a checkpoint.
	DefaultKillTimeout = 30 * time.Second
)

// DefaultResources returns the resources of a container that has no resources block.
func DefaultResources() Resources {
	return Resources{CPU: DefaultCPU, Memory: DefaultMemory, MemoryMax: DefaultMemoryMax}
}

// DefaultDrain is the default for Task.Drain.
const DefaultDrain = 10 * time.Second

// DefaultTask returns a task with all defaults set, except for Resources.MemoryMax. That default only applies if the
// caller leaves the memory alone; see DefaultResources.
func DefaultTask(name string) *Task {
	return &Task{
		Name:        name,
		Count:       1,
		Driver:      DefaultDriver,
		Resources:   Resources{CPU: DefaultCPU, Memory: DefaultMemory},
		Restart:     DefaultRestart(),
		Update:      DefaultUpdate(),
		Migrate:     DefaultMigrate(),
		Disconnect:  DefaultDisconnect(),
		KillTimeout: DefaultKillTimeout,
	}
}

// DefaultRestart returns a policy that restarts instances indefinitely, backing off from one second to five minutes.
// This avoids overloading a broken dependency while letting the task recover soon after the problem is fixed.
func DefaultRestart() Restart {
	return Restart{Attempts: -1, Interval: 10 * time.Minute, Delay: time.Second, MaxDelay: 5 * time.Minute,
		Mode: RestartDelay}
}

// DefaultBatchRestart returns the restart policy for jobs that run to completion. They give up, because somebody is
// waiting for the result, and a run that never ends blocks the next one. The interval is long, so that a program that
// takes hours to fail also uses up its attempts.
func DefaultBatchRestart() Restart {
	return Restart{Attempts: 2, Interval: 24 * time.Hour, Delay: time.Second, MaxDelay: 10 * time.Second,
		Mode: RestartFail}
}

// DefaultPeriodicRestart returns the restart policy for periodic jobs. Like cron, they don't repeat a run, because it
// may have done half of its work. See Job.RunsOnce.
func DefaultPeriodicRestart() Restart {
	r := DefaultBatchRestart()
	r.Attempts = 0
	return r
}

// DefaultRestart returns the policy of the job's tasks that have no restart block.
func (j *Job) DefaultRestart() Restart {
	switch {
	case !j.Type.Completes():
		return DefaultRestart()
	case j.Periodic != nil:
		return DefaultPeriodicRestart()
	}
	return DefaultBatchRestart()
}

// DefaultReschedule returns the policy used when a task has no reschedule block. Services are retried indefinitely, at
// least every ten minutes, so that they recover once the problem is fixed. Batch instances are retried only once in 24
// hours, since a second failure on a different node suggests that the instance itself is at fault. For jobs that run on
// every node, the replacement is placed on the same node. For the run of a periodic job, this policy only applies to an
// instance that could not start.
func DefaultReschedule(t JobType) Reschedule {
	if t.Completes() {
		return Reschedule{Attempts: 1, Interval: 24 * time.Hour, Delay: 5 * time.Second, DelayFunction: DelayConstant,
			MaxDelay: 5 * time.Second}
	}
	return Reschedule{Attempts: -1, Delay: 30 * time.Second, DelayFunction: DelayExponential,
		MaxDelay: 10 * time.Minute}
}

// Health check defaults.
const (
	DefaultCheckInterval = 10 * time.Second // Most other orchestrators use the same interval.
	// Checks normally respond within milliseconds, but the timeout must allow for a GC pause.
	DefaultCheckTimeout           = 2 * time.Second
	DefaultCheckStartPeriod       = 10 * time.Second // Most programs start within this time.
	DefaultSuccessBeforePassing   = 1
	DefaultFailuresBeforeCritical = 3 // one lost packet or slow response should not make an instance unhealthy
)

// DefaultCheck returns a check with all defaults set.
func DefaultCheck(name string) Check {
	return Check{
		Name: name, Interval: DefaultCheckInterval, StartPeriod: DefaultCheckStartPeriod,
		SuccessBeforePassing: DefaultSuccessBeforePassing, FailuresBeforeCritical: DefaultFailuresBeforeCritical,
	}
}

// Defaults for the update block.
const (
	// DefaultMinHealthyTime is long enough to catch most configuration errors, which tend to crash a program at
	// startup, but short enough to keep small deployments fast.
	DefaultMinHealthyTime = 5 * time.Second
	// DefaultHealthyDeadline leaves time for a slow program. If min_healthy_time is long, the parser extends both
	// deadlines (see jobspec/update_migrate_blocks.go).
	DefaultHealthyDeadline = 5 * time.Minute
	// DefaultProgressDeadline is twice DefaultHealthyDeadline. If an instance doesn't become healthy, this leaves time
	// to try a replacement before the deployment fails.
	DefaultProgressDeadline = 10 * time.Minute
)

// DefaultUpdate returns the settings used when a task has no update block.
func DefaultUpdate() Update {
	return Update{MaxParallel: 1, Order: OrderAuto, MinHealthyTime: DefaultMinHealthyTime,
		HealthyDeadline:  DefaultHealthyDeadline,
		ProgressDeadline: DefaultProgressDeadline}
}

// DefaultMigrate returns settings that move one instance at a time and start the replacement first, so the task never
// drops below its count.
func DefaultMigrate() Migrate { return Migrate{MaxParallel: 1, Order: OrderStartFirst} }

// DefaultDisconnect returns the settings used when a task has no disconnect block. By default, instances are replaced
// as soon as their node is marked as down. If a task sets only LostAfter, the original instance is kept on reconnect as
// long as it is healthy, since it still has its data.
func DefaultDisconnect() Disconnect { return Disconnect{Replace: true, Reconcile: ReconcileOriginal} }

// DefaultPoststopTimeout is the default Timeout for poststop hooks. The instance's resources stay reserved until the
// hook exits.
const DefaultPoststopTimeout = time.Minute

// DefaultPart returns a sidecar or hook with all defaults set.
func DefaultPart(kind PartKind, name string) TaskPart {
	p := TaskPart{Name: name, Kind: kind, Resources: Resources{CPU: DefaultCPU, Memory: DefaultMemory}}
	if kind == KindPoststop {
		p.Timeout = DefaultPoststopTimeout
	}
	return p
}

// DefaultWeight is the default weight for affinities and spreads.
const DefaultWeight = 50

// DefaultEphemeralDisk is the default mount path for the ephemeral disk inside the container.
const DefaultEphemeralDisk = "/alloc"
