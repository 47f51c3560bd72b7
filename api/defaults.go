package api

import "time"

// Defaults for a job and for an agent.
const (
	DefaultPriority   = 50
	DefaultDatacenter = "dc1"
)

// Defaults for a task.
const (
	DefaultDriver      = "docker"
	DefaultCPU         = 100             // a tenth of a core: enough for a small service, and available on any node
	DefaultMemory      = 128             // MiB
	DefaultKillTimeout = 5 * time.Second // as in Nomad; Docker waits 10 seconds
)

// DefaultTask returns a task with all defaults set.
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

// DefaultRestart returns a policy that restarts instances forever, with delays from one second to five minutes. This
// avoids overloading a broken dependency, and the task still recovers soon after the problem is fixed.
func DefaultRestart() Restart {
	return Restart{Attempts: -1, Interval: 10 * time.Minute, Delay: time.Second, MaxDelay: 5 * time.Minute,
		Mode: RestartDelay}
}

// DefaultReschedule returns the policy of a task without a reschedule block. A service is retried forever, at least
// every ten minutes, so that it recovers once the problem is fixed. A batch instance is retried only once within a day:
// if it also fails on another node, the instance itself is probably the cause. In jobs that run on every node, the
// replacement stays on its node.
func DefaultReschedule(t JobType) Reschedule {
	if t.Completes() {
		return Reschedule{Attempts: 1, Interval: 24 * time.Hour, Delay: 5 * time.Second, DelayFunction: DelayConstant,
			MaxDelay: 5 * time.Second}
	}
	return Reschedule{Attempts: -1, Delay: 30 * time.Second, DelayFunction: DelayExponential,
		MaxDelay: 10 * time.Minute}
}

// Defaults for a check.
const (
	DefaultCheckInterval          = 10 * time.Second // the usual interval in other orchestrators
	DefaultCheckTimeout           = 2 * time.Second  // responses take milliseconds; leaves room for a GC pause
	DefaultCheckStartPeriod       = 10 * time.Second // most programs have started by then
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

// Defaults for an update block.
const (
	// DefaultMinHealthyTime is long enough to catch most configuration errors, which tend to crash a program at
	// startup, but short enough to keep small deployments fast.
	DefaultMinHealthyTime = 5 * time.Second
	// DefaultHealthyDeadline leaves time to pull a large image.
	DefaultHealthyDeadline = 5 * time.Minute
	// DefaultProgressDeadline is twice as long as DefaultHealthyDeadline, so that one instance can be replaced before
	// the deployment fails.
	DefaultProgressDeadline = 10 * time.Minute
)

// DefaultUpdate returns the settings of a task without an update block.
func DefaultUpdate() Update {
	return Update{MaxParallel: 1, Order: OrderAuto, MinHealthyTime: DefaultMinHealthyTime,
		HealthyDeadline:  DefaultHealthyDeadline,
		ProgressDeadline: DefaultProgressDeadline}
}

// DefaultMigrate returns settings that move one instance at a time and start the replacement first, so the task never
// drops below its count.
func DefaultMigrate() Migrate { return Migrate{MaxParallel: 1, Order: OrderStartFirst} }

// DefaultDisconnect returns the settings of a task without a disconnect block. By default, instances are replaced as
// soon as their node is down. If a task only sets LostAfter, a healthy original instance is kept after a reconnect,
// because it still has its data.
func DefaultDisconnect() Disconnect { return Disconnect{Replace: true, Reconcile: ReconcileOriginal} }

// DefaultPoststopTimeout is the default Timeout of a poststop. The instance's resources stay reserved until the
// poststop ends.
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

// DefaultEphemeralDisk is the default path of an ephemeral disk in the container.
const DefaultEphemeralDisk = "/alloc"
