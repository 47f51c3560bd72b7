package reason

// Reason codes that explain why the scheduler cannot use a node.
const (
	NodeStatus     Code = "node-status"      // args: NodeStatus
	NodeIneligible Code = "node-ineligible"  // args: user, message
	NodeDraining   Code = "node-draining"    // args: user, message
	NodeWasDrained Code = "node-was-drained" // args: user, message
	NotSet         Code = "not-set"          // the node does not have the attribute
	BadConstraint  Code = "bad-constraint"   // args: error in the constraint
	DriverMissing  Code = "driver-missing"   // the node does not have the driver
	DriverOff      Code = "driver-off"       // args: the setting that enables it, namespace
	RuntimeDenied  Code = "runtime-denied"   // args: runtime
	RuntimeMissing Code = "runtime-missing"  // args: runtime
	JavaMissing    Code = "java-missing"     // args: version, the node's versions
	KVMMissing     Code = "kvm-missing"
	MoreValues     Code = "more-values" // some values were omitted
	NoNodes        Code = "no-nodes"    // the cluster has no nodes yet

	// Retry means that a failed instance will be rescheduled. Its arguments are the Retry fields, in order, with
	// the time in RFC 3339 format.
	Retry Code = "retry"

	NamespaceDenied Code = "namespace-denied" // args: namespace
	VolumeDenied    Code = "volume-denied"    // args: volume, namespace
	VolumeOnHost    Code = "volume-on-host"   // args: volume

	PortHeld     Code = "port-held"     // the port is in use by another instance
	PortReserved Code = "port-reserved" // the port is reserved for a higher-priority job
	PortForeign  Code = "port-foreign"  // args: maximum retry delay (the port is used outside Cube)
	PortRetry    Code = "port-retry"    // args: a PortHolder, maximum retry delay
	PortHolder   Code = "port-holder"   // args: container, job
	PortEdge     Code = "port-edge"

	VolumeMissing   Code = "volume-missing"    // args: volume
	VolumeReadOnly  Code = "volume-read-only"  // args: volume
	VolumeOneWriter Code = "volume-one-writer" // args: volume
	VolumeInUse     Code = "volume-in-use"     // args: volume, writers, readers
	VolumeHeld      Code = "volume-held"       // args: writers, readers
	VolumeAccess    Code = "volume-access"     // args: requested access
	VolumeReplaced  Code = "volume-replaced"   // args: volume
	VolumeEmptied   Code = "volume-emptied"    // args: volume
	VolumeRestoring Code = "volume-restoring"  // args: volume
	VolumeMoving    Code = "volume-moving"     // args: volume
	VolumeElsewhere Code = "volume-elsewhere"  // args: volume, node
	VolumeNotShared Code = "volume-not-shared" // args: volume
	VolumeRecreated Code = "volume-recreated"  // args: volume
	VolumeOfOther   Code = "volume-of-other"   // args: volume
	CreateVolume    Code = "create-volume"     // args: volume (with namespace), node
	Bound           Code = "bound"             // args: instance, volumes, node
	BoundToLost     Code = "bound-to-lost"     // args: instance, volume, node
	BoundToCopy     Code = "bound-to-copy"     // args: instance, volume, node, other node, its copy
	SeveralCopies   Code = "several-copies"    // args: volume
	ReleasedData    Code = "released-data"     // args: volume, node
	ReleasedLost    Code = "released-lost"     // args: volume, node, short node ID
	MayStillWrite   Code = "may-still-write"   // args: volume, node
	AwaitsWriter    Code = "awaits-writer"     // args: instance, volume, node, bound node
	BoundMoving     Code = "bound-moving"      // args: instance, volume
	VolumeMovesTo   Code = "volume-moves-to"   // args: volume, node
	VolumeCancelled Code = "volume-cancelled"  // args: user
	VolumeRestored  Code = "volume-restored"
	VolumeNodeLost  Code = "volume-node-lost" // args: node

	VolumeEmpty     Code = "volume-empty"       // args: volume, node with data
	VolumeOfJob     Code = "volume-of-job"      // args: volume, job
	UnboundData     Code = "unbound-data"       // args: volume, node
	StoppedJobData  Code = "stopped-job-data"   // args: volume, node, job
	VolumeOnOldNode Code = "volume-on-old-node" // args: volume, node, node ID, node status
	BoundToOldNode  Code = "bound-to-old-node"  // args: instance, volume, node, node ID, node status
	// args: instance, volume, node, the node's name or ID, VolumeData.Several, VolumeBackupStatus.Dump
	BoundToBackup Code = "bound-to-backup"

	VolumePerInstance Code = "volume-per-instance" // args: volume
	TooFewVolumes     Code = "too-few-volumes"     // args: volume

	Devices         Code = "devices"           // args: count, model (optional), constraints (optional)
	NoDevices       Code = "no-devices"        // the node has no devices of this type
	DevicesFree     Code = "devices-free"      // args: number of free devices, total number, model
	DeviceShare     Code = "device-share"      // args: thousandths of one device
	WholeDevices    Code = "whole-devices"     // args: device count
	DeviceShareLeft Code = "device-share-left" // args: largest free share, device count, model
)

// Reason codes for namespace quotas. Amounts use the same units as Quota.
const (
	QuotaInstances Code = "quota-instances"   // args: used, limit
	QuotaCPU       Code = "quota-cpu"         // args: used, limit, requested
	QuotaMemory    Code = "quota-memory"      // args: used, limit, requested
	RaiseQuota     Code = "raise-quota"       // args: namespace
	NoQuotaForBoth Code = "no-quota-for-both" // args: setting that overlaps old and new instances
	OverQuota      Code = "over-quota"        // args: namespace
	OrderNoQuota   Code = "order-no-quota"    // an update falls back to stop-first
)

// Why the scheduler stopped an instance. The user argument is "" if unknown.
const (
	StoppedWithJob       Code = "stopped-with-job"      // args: user who stopped the job
	TaskRemoved          Code = "task-removed"          // the task was removed from the job
	CountReduced         Code = "count-reduced"         // args: user who reduced the count
	ReplacementRequested Code = "replacement-requested" // args: user who requested the replacement
	RestartRequested     Code = "restart-requested"     // args: user who requested the restart
	Replaced             Code = "replaced"              // args: new version, user, Job.Origin
	ReplacementHealthy   Code = "replacement-healthy"   // The instance's replacement is healthy.
	Overtaken            Code = "overtaken"             // args: version that superseded the replacement
	CompletedBefore      Code = "completed-before"      // another instance with the same name has completed
	// The node no longer matches the task's constraints or datacenters.
	NodeUnwanted Code = "node-unwanted"
	MakesRoom    Code = "makes-room" // args: instance that must move first, its node

	// NotHealthyOn means that a new instance did not become healthy in time, so the old instance is kept. Its
	// arguments are the node ("" if it no longer exists) and the healthy_deadline.
	NotHealthyOn Code = "not-healthy-on"

	// Reason codes for instances whose node has disconnected or reconnected. If both an instance and its replacement
	// exist, only one of them is kept.
	OriginalKept     Code = "original-kept"     // args: node, reconcile mode (empty if chosen by health)
	ReplacementKept  Code = "replacement-kept"  // args: node, reconcile mode (empty if chosen by health)
	LostAfter        Code = "lost-after"        // args: node, lost_after
	NodeDisconnected Code = "node-disconnected" // args: node
	// The instance and its replacement are both disconnected, and only one of them is kept.
	BothDisconnected Code = "both-disconnected"
	NeverTookOver    Code = "never-took-over" // the new instance disconnected before becoming healthy
	// The old instance is disconnected, and its replacement has to move to another node.
	ReplacementMoves Code = "replacement-moves"
)

// Why instances were not placed or were placed on an unexpected node. Node-specific reasons are reported in an
// Explanation.
const (
	About          Code = "about"            // args: subject (task, instance or reason), details
	NotPlaced      Code = "not-placed"       // args: task, number of instances not placed, total number
	NotPlacedOn    Code = "not-placed-on"    // args: task, nodes without an instance, total nodes
	NoMatchingNode Code = "no-matching-node" // no node meets the requirements of a system or sysbatch task
	PlacedAgainOn  Code = "placed-again-on"  // args: instance, node on which it failed before

	// NotPlacedAgain means that an instance has failed permanently. Its arguments are the instance, the number of
	// other permanently failed instances, and an optional reason.
	NotPlacedAgain Code = "not-placed-again"
	// The restart limit has been reached, and rescheduling is disabled.
	ReschedulingOff Code = "rescheduling-off"
	RescheduleLimit Code = "reschedule-limit" // both the restart and reschedule limits have been reached

	Preempted     Code = "preempted"        // args: preempting job, its priority, priority of this job
	Preempting    Code = "preempting"       // args: number to place, number preempted, sample names
	RoomSoon      Code = "room-soon"        // args: number of instances waiting for others to stop
	NoRoomForNew  Code = "no-room-for-new"  // args: old instance that keeps running
	NoRoomForBoth Code = "no-room-for-both" // args: setting that overlaps old and new instances

	// Reason codes for a task that is waiting on a dependency (depends_on). The arguments are the dependency's name,
	// the condition, the number of instances that meet the condition, the total number of instances, and the deadline
	// in RFC 3339 format. DependencyTimeout takes the timeout instead of the deadline.
	Dependency        Code = "dependency"
	DependencyTimeout Code = "dependency-timeout"
	DependencyFailed  Code = "dependency-failed" // args: task, condition, why it will never be met
	// The dependency cannot start because its own dependencies cannot be met.
	TaskNotStarted Code = "task-not-started"
)

// What a job's evaluation is waiting for.
const (
	Updating         Code = "updating"          // args: new version, what the update is waiting for
	UpdatePaused     Code = "update-paused"     // args: new version
	UpdateFailed     Code = "update-failed"     // args: new version
	AwaitPromotion   Code = "await-promotion"   // args: new version whose canaries are healthy
	CanariesWait     Code = "canaries-wait"     // args: new version (blocked by a drain)
	Rebalancing      Code = "rebalancing"       // args: what the move is waiting for
	Draining         Code = "drain-moving"      // args: node, what the moving instance is waiting for
	DrainWaits       Code = "drain-waits"       // args: what must happen before the next instance can move
	DrainUpdate      Code = "drain-update"      // args: node, instance that only an update can move
	CannotLeave      Code = "cannot-leave"      // args: instance, draining node, reason
	NoOtherNode      Code = "no-other-node"     // no other node can run the instance
	NewFailed        Code = "new-failed"        // the new instance failed
	NewNotHealthy    Code = "new-not-healthy"   // args: node (empty if removed), healthy_deadline
	Reconnected      Code = "reconnected"       // args: instance, node (neither instance is healthy yet)
	KeptDisconnected Code = "kept-disconnected" // args: node, disconnected at, lost at, count, sample names
	Continued        Code = "continued"         // the remaining work is deferred to the next plan
	PlansRejected    Code = "plans-rejected"    // args: consecutive rejections, retry delay
	SchedulerPanic   Code = "scheduler-panic"   // args: panic value, stack trace

	// For the following codes, the instance argument may be an instance name, NewInstance or OldInstance.
	AwaitStop      Code = "await-stop"      // args: instance
	AwaitPlacement Code = "await-placement" // args: instance
	AwaitStart     Code = "await-start"     // args: instance, node (optional)
	AwaitHealth    Code = "await-health"    // args: instance, node (optional)
	AwaitReconnect Code = "await-reconnect" // args: instance
	AwaitRoom      Code = "await-room"      // args: instance
	AwaitFailed    Code = "await-failed"    // args: instance that failed
	NewInstance    Code = "new-instance"    // args: name of the instance
	OldInstance    Code = "old-instance"    // args: name of the instance
)

// Reason codes for deployment progress, promotion and failure.
const (
	HealthyCount    Code = "healthy-count"     // args: number of healthy instances, total number
	CanariesHealthy Code = "canaries-healthy"  // the deployment can be promoted
	CanaryReplaced  Code = "canary-replaced"   // a canary was moved or lost
	Paused          Code = "paused"            // paused by a user
	PausedTooLong   Code = "paused-too-long"   // args: how long it was paused
	NotPromoted     Code = "not-promoted"      // args: how long it waited for promotion
	NoProgress      Code = "no-progress"       // args: healthy instances, all instances, progress_deadline
	NotHealthyAfter Code = "not-healthy-after" // args: instance, healthy_deadline
	InstanceFailed  Code = "instance-failed"   // args: instance
	NoArtifact      Code = "no-artifact"       // args: instance
	NoFiles         Code = "no-files"          // args: instance (its image or an artifact is unavailable)
	NoImage         Code = "no-image"          // args: instance (the image is unavailable in the registry)
)

// Why a rebalance would or would not move an instance.
const (
	Gain            Code = "gain"             // args: (score component, points) pairs
	TypeNotMoved    Code = "type-not-moved"   // args: JobType
	RoundRobin      Code = "round-robin"      // the algorithm does not prefer any node
	BeingDeployed   Code = "being-deployed"   // the job has an active deployment
	JobUnsettled    Code = "job-unsettled"    // an instance is unhealthy or running an older version
	JobWrongCount   Code = "job-wrong-count"  // the job is not at its desired count
	StickyDisk      Code = "sticky-disk"      // the instance must stop before its data can be migrated
	StopFirst       Code = "stop-first"       // the task's migration order is stop-first
	UsesVolumes     Code = "uses-volumes"     // the instance uses volumes on its node
	UsesDevices     Code = "uses-devices"     // the instance uses devices on its node
	NodeUnavailable Code = "node-unavailable" // the instance's node is ineligible or not ready
)

// Reason codes that describe when a periodic or parameterized job will run.
const (
	DispatchOnly Code = "dispatch-only" // args: job
	NeverRuns    Code = "never-runs"    // the schedule has no future launch times
	FirstRun     Code = "first-run"     // args: time in the job's time zone
)

// Why an update stops an old instance before it starts the new one.
const (
	OrderJobType     Code = "order-job-type"     // args: job type
	OrderSet         Code = "order-set"          // args: block that sets the order
	OrderVolume      Code = "order-volume"       // args: volume
	OrderStaticPort  Code = "order-static-port"  // args: port
	OrderHostNetwork Code = "order-host-network" // args: driver
	OrderStickyDisk  Code = "order-sticky-disk"
	OrderDevices     Code = "order-devices"
	OrderNoReplace   Code = "order-no-replace"
	OrderNoRoom      Code = "order-no-room"
	OrderRoomNeeded  Code = "order-room-needed" // args: task that needs the resources
)

// Why a node is marked as down.
const (
	// The connection to the node was lost, and other agents cannot reach it either.
	AgentFailed    Code = "agent-failed"
	NodeRemoved    Code = "node-removed"
	ConnectionLost Code = "connection-lost" // args: time since the connection was lost
	NoConnection   Code = "no-connection"   // args: time without a reported connection
)
