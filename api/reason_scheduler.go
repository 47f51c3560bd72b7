package api

// Reason codes that explain why the scheduler cannot use a node.
const (
	ReasonNodeStatus     ReasonCode = "node-status"      // args: NodeStatus
	ReasonNodeIneligible ReasonCode = "node-ineligible"  // args: user, message
	ReasonNodeDraining   ReasonCode = "node-draining"    // args: user, message
	ReasonNodeWasDrained ReasonCode = "node-was-drained" // args: user, message
	ReasonNotSet         ReasonCode = "not-set"          // the node does not have the attribute
	ReasonBadConstraint  ReasonCode = "bad-constraint"   // args: error in the constraint
	ReasonDriverMissing  ReasonCode = "driver-missing"   // the node does not have the driver
	ReasonDriverOff      ReasonCode = "driver-off"       // args: the setting that enables it, namespace
	ReasonRuntimeDenied  ReasonCode = "runtime-denied"   // args: runtime
	ReasonRuntimeMissing ReasonCode = "runtime-missing"  // args: runtime
	ReasonJavaMissing    ReasonCode = "java-missing"     // args: version, the node's versions
	ReasonKVMMissing     ReasonCode = "kvm-missing"
	ReasonMoreValues     ReasonCode = "more-values" // some values were omitted
	ReasonNoNodes        ReasonCode = "no-nodes"    // the cluster has no nodes yet

	// ReasonRetry means that a failed instance will be rescheduled. Its arguments are the Retry fields, in order, with
	// the time in RFC 3339 format.
	ReasonRetry ReasonCode = "retry"

	ReasonNamespaceDenied ReasonCode = "namespace-denied" // args: namespace
	ReasonVolumeDenied    ReasonCode = "volume-denied"    // args: volume, namespace
	ReasonVolumeOnHost    ReasonCode = "volume-on-host"   // args: volume

	ReasonPortHeld     ReasonCode = "port-held"     // the port is in use by another instance
	ReasonPortReserved ReasonCode = "port-reserved" // the port is reserved for a higher-priority job
	ReasonPortForeign  ReasonCode = "port-foreign"  // args: maximum retry delay (the port is used outside Cube)
	ReasonPortRetry    ReasonCode = "port-retry"    // args: a ReasonPortHolder, maximum retry delay
	ReasonPortHolder   ReasonCode = "port-holder"   // args: container, job
	ReasonPortEdge     ReasonCode = "port-edge"

	ReasonVolumeMissing   ReasonCode = "volume-missing"    // args: volume
	ReasonVolumeReadOnly  ReasonCode = "volume-read-only"  // args: volume
	ReasonVolumeOneWriter ReasonCode = "volume-one-writer" // args: volume
	ReasonVolumeInUse     ReasonCode = "volume-in-use"     // args: volume, writers, readers
	ReasonVolumeHeld      ReasonCode = "volume-held"       // args: writers, readers
	ReasonVolumeAccess    ReasonCode = "volume-access"     // args: requested access
	ReasonVolumeReplaced  ReasonCode = "volume-replaced"   // args: volume
	ReasonVolumeEmptied   ReasonCode = "volume-emptied"    // args: volume
	ReasonVolumeRestoring ReasonCode = "volume-restoring"  // args: volume
	ReasonVolumeMoving    ReasonCode = "volume-moving"     // args: volume
	ReasonVolumeElsewhere ReasonCode = "volume-elsewhere"  // args: volume, node
	ReasonVolumeNotShared ReasonCode = "volume-not-shared" // args: volume
	ReasonVolumeRecreated ReasonCode = "volume-recreated"  // args: volume
	ReasonVolumeOfOther   ReasonCode = "volume-of-other"   // args: volume
	ReasonCreateVolume    ReasonCode = "create-volume"     // args: volume (with namespace), node
	ReasonBound           ReasonCode = "bound"             // args: instance, volumes, node
	ReasonBoundToLost     ReasonCode = "bound-to-lost"     // args: instance, volume, node
	ReasonBoundToCopy     ReasonCode = "bound-to-copy"     // args: instance, volume, node, other node, its copy
	ReasonSeveralCopies   ReasonCode = "several-copies"    // args: volume
	ReasonReleasedData    ReasonCode = "released-data"     // args: volume, node
	ReasonReleasedLost    ReasonCode = "released-lost"     // args: volume, node, short node ID
	ReasonMayStillWrite   ReasonCode = "may-still-write"   // args: volume, node
	ReasonAwaitsWriter    ReasonCode = "awaits-writer"     // args: instance, volume, node, bound node
	ReasonBoundMoving     ReasonCode = "bound-moving"      // args: instance, volume
	ReasonVolumeMovesTo   ReasonCode = "volume-moves-to"   // args: volume, node
	ReasonVolumeCancelled ReasonCode = "volume-cancelled"  // args: user
	ReasonVolumeRestored  ReasonCode = "volume-restored"
	ReasonVolumeNodeLost  ReasonCode = "volume-node-lost" // args: node

	ReasonVolumeEmpty     ReasonCode = "volume-empty"       // args: volume, node with data
	ReasonVolumeOfJob     ReasonCode = "volume-of-job"      // args: volume, job
	ReasonUnboundData     ReasonCode = "unbound-data"       // args: volume, node
	ReasonStoppedJobData  ReasonCode = "stopped-job-data"   // args: volume, node, job
	ReasonVolumeOnOldNode ReasonCode = "volume-on-old-node" // args: volume, node, node ID, node status
	ReasonBoundToOldNode  ReasonCode = "bound-to-old-node"  // args: instance, volume, node, node ID, node status
	// args: instance, volume, node, the node's name or ID, VolumeData.Several, VolumeBackupStatus.Dump
	ReasonBoundToBackup ReasonCode = "bound-to-backup"

	ReasonVolumePerInstance ReasonCode = "volume-per-instance" // args: volume
	ReasonTooFewVolumes     ReasonCode = "too-few-volumes"     // args: volume

	ReasonDevices         ReasonCode = "devices"           // args: count, model (optional), constraints (optional)
	ReasonNoDevices       ReasonCode = "no-devices"        // the node has no devices of this type
	ReasonDevicesFree     ReasonCode = "devices-free"      // args: number of free devices, total number, model
	ReasonDeviceShare     ReasonCode = "device-share"      // args: thousandths of one device
	ReasonWholeDevices    ReasonCode = "whole-devices"     // args: device count
	ReasonDeviceShareLeft ReasonCode = "device-share-left" // args: largest free share, device count, model
)

// Reason codes for namespace quotas. Amounts use the same units as Quota.
const (
	ReasonQuotaInstances ReasonCode = "quota-instances"   // args: used, limit
	ReasonQuotaCPU       ReasonCode = "quota-cpu"         // args: used, limit, requested
	ReasonQuotaMemory    ReasonCode = "quota-memory"      // args: used, limit, requested
	ReasonRaiseQuota     ReasonCode = "raise-quota"       // args: namespace
	ReasonNoQuotaForBoth ReasonCode = "no-quota-for-both" // args: setting that overlaps old and new instances
	ReasonOverQuota      ReasonCode = "over-quota"        // args: namespace
	ReasonOrderNoQuota   ReasonCode = "order-no-quota"    // an update falls back to stop-first
)

// Why the scheduler stopped an instance. The user argument is "" if unknown.
const (
	ReasonStoppedWithJob       ReasonCode = "stopped-with-job"      // args: user who stopped the job
	ReasonTaskRemoved          ReasonCode = "task-removed"          // the task was removed from the job
	ReasonCountReduced         ReasonCode = "count-reduced"         // args: user who reduced the count
	ReasonReplacementRequested ReasonCode = "replacement-requested" // args: user who requested the replacement
	ReasonRestartRequested     ReasonCode = "restart-requested"     // args: user who requested the restart
	ReasonReplaced             ReasonCode = "replaced"              // args: new version, user, Job.Origin
	ReasonReplacementHealthy   ReasonCode = "replacement-healthy"   // The instance's replacement is healthy.
	ReasonOvertaken            ReasonCode = "overtaken"             // args: version that superseded the replacement
	ReasonCompletedBefore      ReasonCode = "completed-before"      // another instance with the same name has completed
	// The node no longer matches the task's constraints or datacenters.
	ReasonNodeUnwanted ReasonCode = "node-unwanted"
	ReasonMakesRoom    ReasonCode = "makes-room" // args: instance that must move first, its node

	// ReasonNotHealthyOn means that a new instance did not become healthy in time, so the old instance is kept. Its
	// arguments are the node ("" if it no longer exists) and the healthy_deadline.
	ReasonNotHealthyOn ReasonCode = "not-healthy-on"

	// Reason codes for instances whose node has disconnected or reconnected. If both an instance and its replacement
	// exist, only one of them is kept.
	ReasonOriginalKept     ReasonCode = "original-kept"     // args: node, reconcile mode (empty if chosen by health)
	ReasonReplacementKept  ReasonCode = "replacement-kept"  // args: node, reconcile mode (empty if chosen by health)
	ReasonLostAfter        ReasonCode = "lost-after"        // args: node, lost_after
	ReasonNodeDisconnected ReasonCode = "node-disconnected" // args: node
	// The instance and its replacement are both disconnected, and only one of them is kept.
	ReasonBothDisconnected ReasonCode = "both-disconnected"
	ReasonNeverTookOver    ReasonCode = "never-took-over" // the new instance disconnected before becoming healthy
	// The old instance is disconnected, and its replacement has to move to another node.
	ReasonReplacementMoves ReasonCode = "replacement-moves"
)

// Why instances were not placed or were placed on an unexpected node. Node-specific reasons are reported in an
// Explanation.
const (
	ReasonAbout          ReasonCode = "about"            // args: subject (task, instance or reason), details
	ReasonNotPlaced      ReasonCode = "not-placed"       // args: task, number of instances not placed, total number
	ReasonNotPlacedOn    ReasonCode = "not-placed-on"    // args: task, nodes without an instance, total nodes
	ReasonNoMatchingNode ReasonCode = "no-matching-node" // no node meets the requirements of a system or sysbatch task
	ReasonPlacedAgainOn  ReasonCode = "placed-again-on"  // args: instance, node on which it failed before

	// ReasonNotPlacedAgain means that an instance has failed permanently. Its arguments are the instance, the number of
	// other permanently failed instances, and an optional reason.
	ReasonNotPlacedAgain ReasonCode = "not-placed-again"
	// The restart limit has been reached, and rescheduling is disabled.
	ReasonReschedulingOff ReasonCode = "rescheduling-off"
	ReasonRescheduleLimit ReasonCode = "reschedule-limit" // both the restart and reschedule limits have been reached

	ReasonPreempted     ReasonCode = "preempted"        // args: preempting job, its priority, priority of this job
	ReasonPreempting    ReasonCode = "preempting"       // args: number to place, number preempted, sample names
	ReasonRoomSoon      ReasonCode = "room-soon"        // args: number of instances waiting for others to stop
	ReasonNoRoomForNew  ReasonCode = "no-room-for-new"  // args: old instance that keeps running
	ReasonNoRoomForBoth ReasonCode = "no-room-for-both" // args: setting that overlaps old and new instances

	// Reason codes for a task that is waiting on a dependency (depends_on). The arguments are the dependency's name,
	// the condition, the number of instances that meet the condition, the total number of instances, and the deadline
	// in RFC 3339 format. ReasonDependencyTimeout takes the timeout instead of the deadline.
	ReasonDependency        ReasonCode = "dependency"
	ReasonDependencyTimeout ReasonCode = "dependency-timeout"
	ReasonDependencyFailed  ReasonCode = "dependency-failed" // args: task, condition, why it will never be met
	// The dependency cannot start because its own dependencies cannot be met.
	ReasonTaskNotStarted ReasonCode = "task-not-started"
)

// What a job's evaluation is waiting for.
const (
	ReasonUpdating         ReasonCode = "updating"          // args: new version, what the update is waiting for
	ReasonUpdatePaused     ReasonCode = "update-paused"     // args: new version
	ReasonUpdateFailed     ReasonCode = "update-failed"     // args: new version
	ReasonAwaitPromotion   ReasonCode = "await-promotion"   // args: new version whose canaries are healthy
	ReasonCanariesWait     ReasonCode = "canaries-wait"     // args: new version (blocked by a drain)
	ReasonRebalancing      ReasonCode = "rebalancing"       // args: what the move is waiting for
	ReasonDraining         ReasonCode = "drain-moving"      // args: node, what the moving instance is waiting for
	ReasonDrainWaits       ReasonCode = "drain-waits"       // args: what must happen before the next instance can move
	ReasonDrainUpdate      ReasonCode = "drain-update"      // args: node, instance that only an update can move
	ReasonCannotLeave      ReasonCode = "cannot-leave"      // args: instance, draining node, reason
	ReasonNoOtherNode      ReasonCode = "no-other-node"     // no other node can run the instance
	ReasonNewFailed        ReasonCode = "new-failed"        // the new instance failed
	ReasonNewNotHealthy    ReasonCode = "new-not-healthy"   // args: node (empty if removed), healthy_deadline
	ReasonReconnected      ReasonCode = "reconnected"       // args: instance, node (neither instance is healthy yet)
	ReasonKeptDisconnected ReasonCode = "kept-disconnected" // args: node, disconnected at, lost at, count, sample names
	ReasonContinued        ReasonCode = "continued"         // the remaining work is deferred to the next plan
	ReasonPlansRejected    ReasonCode = "plans-rejected"    // args: consecutive rejections, retry delay
	ReasonSchedulerPanic   ReasonCode = "scheduler-panic"   // args: panic value, stack trace

	// For the following codes, the instance argument may be an instance name, ReasonNewInstance or ReasonOldInstance.
	ReasonAwaitStop      ReasonCode = "await-stop"      // args: instance
	ReasonAwaitPlacement ReasonCode = "await-placement" // args: instance
	ReasonAwaitStart     ReasonCode = "await-start"     // args: instance, node (optional)
	ReasonAwaitHealth    ReasonCode = "await-health"    // args: instance, node (optional)
	ReasonAwaitReconnect ReasonCode = "await-reconnect" // args: instance
	ReasonAwaitRoom      ReasonCode = "await-room"      // args: instance
	ReasonAwaitFailed    ReasonCode = "await-failed"    // args: instance that failed
	ReasonNewInstance    ReasonCode = "new-instance"    // args: name of the instance
	ReasonOldInstance    ReasonCode = "old-instance"    // args: name of the instance
)

// Reason codes for deployment progress, promotion and failure.
const (
	ReasonHealthyCount    ReasonCode = "healthy-count"     // args: number of healthy instances, total number
	ReasonCanariesHealthy ReasonCode = "canaries-healthy"  // the deployment can be promoted
	ReasonCanaryReplaced  ReasonCode = "canary-replaced"   // a canary was moved or lost
	ReasonPaused          ReasonCode = "paused"            // paused by a user
	ReasonPausedTooLong   ReasonCode = "paused-too-long"   // args: how long it was paused
	ReasonNotPromoted     ReasonCode = "not-promoted"      // args: how long it waited for promotion
	ReasonNoProgress      ReasonCode = "no-progress"       // args: healthy instances, all instances, progress_deadline
	ReasonNotHealthyAfter ReasonCode = "not-healthy-after" // args: instance, healthy_deadline
	ReasonInstanceFailed  ReasonCode = "instance-failed"   // args: instance
	ReasonNoArtifact      ReasonCode = "no-artifact"       // args: instance
	ReasonNoFiles         ReasonCode = "no-files"          // args: instance (its image or an artifact is unavailable)
	ReasonNoImage         ReasonCode = "no-image"          // args: instance (the image is unavailable in the registry)
)

// Why a rebalance would or would not move an instance.
const (
	ReasonGain            ReasonCode = "gain"             // args: (score component, points) pairs
	ReasonTypeNotMoved    ReasonCode = "type-not-moved"   // args: JobType
	ReasonRoundRobin      ReasonCode = "round-robin"      // the algorithm does not prefer any node
	ReasonBeingDeployed   ReasonCode = "being-deployed"   // the job has an active deployment
	ReasonJobUnsettled    ReasonCode = "job-unsettled"    // an instance is unhealthy or running an older version
	ReasonJobWrongCount   ReasonCode = "job-wrong-count"  // the job is not at its desired count
	ReasonStickyDisk      ReasonCode = "sticky-disk"      // the instance must stop before its data can be migrated
	ReasonStopFirst       ReasonCode = "stop-first"       // the task's migration order is stop-first
	ReasonUsesVolumes     ReasonCode = "uses-volumes"     // the instance uses volumes on its node
	ReasonUsesDevices     ReasonCode = "uses-devices"     // the instance uses devices on its node
	ReasonNodeUnavailable ReasonCode = "node-unavailable" // the instance's node is ineligible or not ready
)

// Reason codes that describe when a periodic or parameterized job will run.
const (
	ReasonDispatchOnly ReasonCode = "dispatch-only" // args: job
	ReasonNeverRuns    ReasonCode = "never-runs"    // the schedule has no future launch times
	ReasonFirstRun     ReasonCode = "first-run"     // args: time in the job's time zone
)

// Why an update stops an old instance before it starts the new one.
const (
	ReasonOrderJobType     ReasonCode = "order-job-type"     // args: job type
	ReasonOrderSet         ReasonCode = "order-set"          // args: block that sets the order
	ReasonOrderVolume      ReasonCode = "order-volume"       // args: volume
	ReasonOrderStaticPort  ReasonCode = "order-static-port"  // args: port
	ReasonOrderHostNetwork ReasonCode = "order-host-network" // args: driver
	ReasonOrderStickyDisk  ReasonCode = "order-sticky-disk"
	ReasonOrderDevices     ReasonCode = "order-devices"
	ReasonOrderNoReplace   ReasonCode = "order-no-replace"
	ReasonOrderNoRoom      ReasonCode = "order-no-room"
	ReasonOrderRoomNeeded  ReasonCode = "order-room-needed" // args: task that needs the resources
)

// Why a node is marked as down.
const (
	// The connection to the node was lost, and other agents cannot reach it either.
	ReasonAgentFailed    ReasonCode = "agent-failed"
	ReasonNodeRemoved    ReasonCode = "node-removed"
	ReasonConnectionLost ReasonCode = "connection-lost" // args: time since the connection was lost
	ReasonNoConnection   ReasonCode = "no-connection"   // args: time without a reported connection
)
