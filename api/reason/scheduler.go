package reason

import "time"

// Reason codes that explain why the scheduler cannot use a node.
const (
	NodeStatus     = Args1[string]("node-status")              // NodeStatus
	NodeIneligible = Args2[string, string]("node-ineligible")  // user, message
	NodeDraining   = Args2[string, string]("node-draining")    // user, message
	NodeWasDrained = Args2[string, string]("node-was-drained") // user, message
	NotSet         = Plain("not-set")                          // the node does not have the attribute
	BadConstraint  = Args1[error]("bad-constraint")            // error in the constraint
	DriverMissing  = Plain("driver-missing")                   // the node does not have the driver
	DriverOff      = Args2[string, string]("driver-off")       // the setting that enables it, namespace
	HostAccessOff  = Args1[string]("host-access-off")          // namespace
	RuntimeDenied  = Args1[string]("runtime-denied")           // runtime
	RuntimeMissing = Args1[string]("runtime-missing")          // runtime
	JavaMissing    = Args2[string, string]("java-missing")     // version, the node's versions
	KVMMissing     = Plain("kvm-missing")
	MoreValues     = Plain("more-values") // some values were omitted
	NoNodes        = Plain("no-nodes")    // the cluster has no nodes yet

	// Retry means that a failed instance will be rescheduled. Its arguments are the Retry fields, in order, with
	// the time in RFC 3339 format.
	Retry = Args5[string, string, int, int, int]("retry")

	NamespaceDenied = Args1[string]("namespace-denied")      // namespace
	VolumeDenied    = Args2[string, string]("volume-denied") // volume, namespace
	VolumeOnHost    = Args1[string]("volume-on-host")        // volume

	PortHeld     = Plain("port-held")                         // the port is in use by another instance
	PortReserved = Plain("port-reserved")                     // the port is reserved for a higher-priority job
	PortForeign  = Args1[time.Duration]("port-foreign")       // maximum retry delay (the port is used outside Cube)
	PortRetry    = Args2[Reason, time.Duration]("port-retry") // a PortHolder, maximum retry delay
	PortHolder   = Args2[string, string]("port-holder")       // container, job
	PortEdge     = Plain("port-edge")
	PortAgent    = Plain("port-agent") // the node's agent listens on the port

	VolumeMissing   = Args1[string]("volume-missing")                      // volume
	VolumeReadOnly  = Args1[string]("volume-read-only")                    // volume
	VolumeInUse     = Args3[string, int, int]("volume-in-use")             // volume, writers, readers
	VolumeHeld      = Args2[int, int]("volume-held")                       // writers, readers
	VolumeAccess    = Args1[string]("volume-access")                       // requested access
	VolumeReplaced  = Args1[string]("volume-replaced")                     // volume
	VolumeEmptied   = Args1[string]("volume-emptied")                      // volume
	VolumeOutdated  = Args1[string]("volume-outdated")                     // volume
	VolumeReseeding = Args1[string]("volume-reseeding")                    // volume
	VolumeRestoring = Args1[string]("volume-restoring")                    // volume
	VolumeMoving    = Args1[string]("volume-moving")                       // volume
	VolumeElsewhere = Args2[string, string]("volume-elsewhere")            // volume, node
	VolumeRecreated = Args1[string]("volume-recreated")                    // volume
	VolumeOfOther   = Args1[string]("volume-of-other")                     // volume
	CreateVolume    = Args2[string, string]("create-volume")               // volume (with namespace), node
	CreateInstead   = Args3[string, string, string]("create-instead")      // host volume, job's volume, node
	BoundApart      = Args4[string, string, string, string]("bound-apart") // instance, volume, from, to
	Bound           = Args3[string, string, string]("bound")               // instance, volumes, node
	BoundToLost     = Args3[string, string, string]("bound-to-lost")       // instance, volume, node
	// instance, volume, node, other node, its copy
	BoundToCopy     = Args5[string, string, string, string, string]("bound-to-copy")
	SeveralCopies   = Args1[string]("several-copies") // volume
	ClusterHeld     = Plain("cluster-held")
	NotReported     = Plain("not-reported")
	AwaitOrphan     = Args1[string]("await-orphan")            // node
	LostOrphan      = Args2[string, string]("lost-orphan")     // node, what selects it
	BoundOutdated   = Args2[string, string]("bound-outdated")  // instance, volume
	BoundMoving     = Args2[string, string]("bound-moving")    // instance, volume
	VolumeMovesTo   = Args2[string, string]("volume-moves-to") // volume, node
	VolumeStays     = Args2[string, Reason]("volume-stays")    // the other volume, why its move failed
	VolumeCancelled = Args1[string]("volume-cancelled")        // user
	VolumeRestored  = Plain("volume-restored")
	VolumeSwitches  = Args2[string, string]("volume-switches") // volume, node
	VolumeNodeBack  = Args1[string]("volume-node-back")        // node
	VolumeNodeLost  = Args1[string]("volume-node-lost")        // node

	VolumeEmpty    = Args2[string, string]("volume-empty")                     // volume, node with data
	VolumeOfJob    = Args2[string, string]("volume-of-job")                    // volume, job
	UnboundData    = Args2[string, string]("unbound-data")                     // volume, node
	StoppedJobData = Args4[string, string, string, string]("stopped-job-data") // volume, node, owner, job
	LeftCopy       = Args3[string, string, string]("left-copy")                // volume, node, job
	LeftData       = Args3[string, string, string]("left-data")                // volume, node, job
	VolumeLimit    = Args1[int]("volume-limit")                                // volumes
	// volume, node, node ID, node status
	VolumeOnOldNode = Args4[string, string, string, string]("volume-on-old-node")
	// instance, volume or host path, node, what selects that node
	BoundToDead = Args4[string, string, string, string]("bound-to-dead")
	// instance, volume, node, whether several instances have such a volume, whether the backup is a dump
	BoundToBackup = Args5[string, string, string, string, string]("bound-to-backup")
	// like BoundToCopy, if the volume also has a backup
	BoundToCopyOrBackup = Args5[string, string, string, string, string]("bound-to-copy-or-backup")

	ChooseCopy    = Args3[string, string, string]("choose-copy") // volume, node, its copy
	TooFewVolumes = Args1[string]("too-few-volumes")             // volume

	Devices         = Args3[int, string, string]("devices")          // count, model (optional), constraints (optional)
	NoDevices       = Plain("no-devices")                            // the node has no devices of this type
	DevicesFree     = Args3[int32, int, string]("devices-free")      // number of free devices, total number, model
	DeviceShare     = Args1[int]("device-share")                     // thousandths of one device
	WholeDevices    = Args1[int]("whole-devices")                    // device count
	DeviceShareLeft = Args3[int16, int, string]("device-share-left") // largest free share, device count, model
)

// Reason codes for jobs that run together on one node.
const (
	TogetherOn    = Args1[string]("together-on")                    // node
	TogetherTask  = Args2[string, Reason]("together-task")          // task, why it can't use a node
	TogetherMoves = Args1[string]("together-moves")                 // node
	TogetherBound = Args3[string, string, string]("together-bound") // node, other node, volumes
	TogetherStays = Plain("together-stays")                         // a rebalance skips the job
)

// Reason codes for namespace quotas. Amounts use the same units as Quota.
const (
	QuotaInstances = Args2[int64, int64]("quota-instances")     // used, limit
	QuotaCPU       = Args3[int64, int64, int64]("quota-cpu")    // used, limit, requested
	QuotaMemory    = Args3[int64, int64, int64]("quota-memory") // used, limit, requested
	RaiseQuota     = Args1[string]("raise-quota")               // namespace
	NoQuotaForBoth = Args1[string]("no-quota-for-both")         // setting that overlaps old and new instances
	OverQuota      = Args1[string]("over-quota")                // namespace
	OrderNoQuota   = Plain("order-no-quota")                    // an update falls back to stop-first
)

// Why the scheduler stopped an instance. The user argument is "" if unknown.
const (
	StoppedWithJob       = Args1[string]("stopped-with-job")         // user who stopped the job
	TaskRemoved          = Plain("task-removed")                     // the task was removed from the job
	CountReduced         = Args1[string]("count-reduced")            // user who reduced the count
	ReplacementRequested = Args1[string]("replacement-requested")    // user who requested the replacement
	RestartRequested     = Args1[string]("restart-requested")        // user who requested the restart
	Replaced             = Args3[uint64, string, Reason]("replaced") // new version, user, Job.Origin
	ReplacementHealthy   = Plain("replacement-healthy")              // The instance's replacement is healthy.
	Overtaken            = Args1[uint64]("overtaken")                // version that superseded the replacement
	// another instance with the same name has completed
	CompletedBefore = Plain("completed-before")
	// The node no longer matches the task's constraints or datacenters.
	NodeUnwanted = Plain("node-unwanted")
	MakesRoom    = Args2[string, string]("makes-room") // instance that must move first, its node

	// NotHealthyOn means that a new instance did not become healthy in time, so the old instance is kept. Its
	// arguments are the node ("" if it no longer exists) and the healthy_deadline.
	NotHealthyOn = Args2[string, time.Duration]("not-healthy-on")

	// Reason codes for instances whose node has disconnected or reconnected. If both an instance and its replacement
	// exist, only one of them is kept.
	OriginalKept     = Args2[string, string]("original-kept")     // node, reconcile mode (empty if chosen by health)
	ReplacementKept  = Args2[string, string]("replacement-kept")  // node, reconcile mode (empty if chosen by health)
	LostAfter        = Args2[string, time.Duration]("lost-after") // node, lost_after
	NodeDisconnected = Args1[string]("node-disconnected")         // node
	// The instance and its replacement are both disconnected, and only one of them is kept.
	BothDisconnected = Plain("both-disconnected")
	NeverTookOver    = Plain("never-took-over") // the new instance disconnected before becoming healthy
	// The old instance is disconnected, and its replacement has to move to another node.
	ReplacementMoves = Plain("replacement-moves")
)

// Reason codes for the host paths that keep a slot on its node.
const (
	OrderHostPath     = Args1[string]("order-host-path")                       // path
	HostPathElsewhere = Args2[string, string]("host-path-elsewhere")           // path, node
	BoundToHost       = Args4[string, string, string, string]("bound-to-host") // instance, path, node, its ID
)

// Why instances were not placed or were placed on an unexpected node. Node-specific reasons are reported in an
// Explanation.
const (
	About       = Args2[Reason, Reason]("about")           // subject (task, instance or reason), details
	NotPlaced   = Args3[string, int, int]("not-placed")    // task, number of instances not placed, total number
	NotPlacedOn = Args3[string, int, int]("not-placed-on") // task, nodes without an instance, total nodes
	// no node meets the requirements of a system or sysbatch task
	NoMatchingNode = Plain("no-matching-node")
	PlacedAgainOn  = Args2[string, string]("placed-again-on") // instance, node on which it failed before

	// NotPlacedAgain means that an instance has failed permanently. Its arguments are the instance, the number of
	// other permanently failed instances, and an optional reason.
	NotPlacedAgain = Args3[string, int, Reason]("not-placed-again")
	// The restart limit has been reached, and rescheduling is disabled.
	ReschedulingOff = Plain("rescheduling-off")
	RescheduleLimit = Plain("reschedule-limit") // both the restart and reschedule limits have been reached
	RunsOnce        = Plain("runs-once")        // see api.Job.RunsOnce

	Preempted     = Args3[string, int, int]("preempted")    // preempting job, its priority, priority of this job
	Preempting    = Args3[int, int, []string]("preempting") // number to place, number preempted, sample names
	RoomSoon      = Args1[int]("room-soon")                 // number of instances waiting for others to stop
	NoRoomForNew  = Args1[string]("no-room-for-new")        // old instance that keeps running
	NoRoomForBoth = Args1[string]("no-room-for-both")       // setting that overlaps old and new instances

	// Reason codes for a task that is waiting on a dependency (depends_on). The arguments are the dependency's name,
	// the condition, the number of instances that meet the condition, the total number of instances, and the deadline
	// in RFC 3339 format. DependencyTimeout takes the timeout instead of the deadline.
	Dependency        = Args5[string, string, int, int, string]("dependency")
	RunGaveUp         = Args1[time.Duration]("run-gave-up") // see api.DispatchRequest.Wait
	RunNodeRemoved    = Plain("run-node-removed")
	DependencyTimeout = Args5[string, string, int, int, time.Duration]("dependency-timeout")
	DependencyFailed  = Args3[string, string, Reason]("dependency-failed") // task, condition, why it will never be met
	// The dependency cannot start because its own dependencies cannot be met.
	TaskNotStarted = Plain("task-not-started")
)

// What a job's evaluation is waiting for.
const (
	// new version, what the update is waiting for
	Updating     = Args2[uint64, Reason]("updating")
	UpdatePaused = Args1[uint64]("update-paused") // new version
	UpdateFailed = Args1[uint64]("update-failed") // new version
	// new version whose canaries are healthy
	AwaitPromotion = Args1[uint64]("await-promotion")
	// new version (blocked by a drain)
	CanariesWait = Args1[uint64]("canaries-wait")
	Rebalancing  = Args1[Reason]("rebalancing") // what the move is waiting for
	// node, what the moving instance is waiting for
	Draining = Args2[string, Reason]("drain-moving")
	// what must happen before the next instance can move
	DrainWaits = Args1[Reason]("drain-waits")
	// node, instance that only an update can move
	DrainUpdate = Args2[string, string]("drain-update")
	// instance, draining node, reason
	CannotLeave = Args3[string, string, Reason]("cannot-leave")
	// no other node can run the instance
	NoOtherNode = Plain("no-other-node")
	NewFailed   = Plain("new-failed") // the new instance failed
	// node (empty if removed), healthy_deadline
	NewNotHealthy = Args2[string, time.Duration]("new-not-healthy")
	// instance, node (neither instance is healthy yet)
	Reconnected = Args2[string, string]("reconnected")
	// node, disconnected at, lost at, count, sample names
	KeptDisconnected = Args5[string, string, string, int, []string]("kept-disconnected")
	// the remaining work is deferred to the next plan
	Continued = Plain("continued")
	// consecutive rejections, retry delay
	PlansRejected  = Args2[int, time.Duration]("plans-rejected")
	SchedulerPanic = Args2[string, string]("scheduler-panic") // panic value, stack trace

	// For the following codes, the instance argument may be an instance name, NewInstance or OldInstance.
	AwaitStop      = Args1[Reason]("await-stop")           // instance
	AwaitPlacement = Args1[Reason]("await-placement")      // instance
	AwaitStart     = Args2[Reason, string]("await-start")  // instance, node (optional)
	AwaitHealth    = Args2[Reason, string]("await-health") // instance, node (optional)
	AwaitReconnect = Args1[Reason]("await-reconnect")      // instance
	AwaitTrial     = Plain("await-trial")
	AwaitRoom      = Args1[Reason]("await-room")   // instance
	AwaitFailed    = Args1[Reason]("await-failed") // instance that failed
	NewInstance    = Args1[Reason]("new-instance") // name of the instance
	OldInstance    = Args1[string]("old-instance") // name of the instance
)

// Reason codes for deployment progress, promotion and failure.
const (
	HealthyCount    = Args2[int, int]("healthy-count")        // number of healthy instances, total number
	StillWatching   = Plain("still-watching")                 // see api.DeploymentTask.Early
	CanariesHealthy = Plain("canaries-healthy")               // the deployment can be promoted
	CanaryReplaced  = Plain("canary-replaced")                // a canary was moved or lost
	Paused          = Plain("paused")                         // paused by a user
	PausedTooLong   = Args1[time.Duration]("paused-too-long") // how long it was paused
	NotPromoted     = Args1[time.Duration]("not-promoted")    // how long it waited for promotion
	// healthy instances, all instances, progress_deadline
	NoProgress      = Args3[int, int, time.Duration]("no-progress")
	NotHealthyAfter = Args2[string, time.Duration]("not-healthy-after") // instance, healthy_deadline
	KeepsCrashing   = Args1[string]("keeps-crashing")                   // instance
	InstanceFailed  = Args1[string]("instance-failed")                  // instance
	NoArtifact      = Args1[string]("no-artifact")                      // instance
	// instance (its image or an artifact is unavailable)
	NoFiles = Args1[string]("no-files")
	// instance (the image is unavailable in the registry)
	NoImage = Args1[string]("no-image")
)

// Why a rebalance would or would not move an instance.
const (
	Gain            = Args1[[]string]("gain") // (score component, points) pairs
	Separates       = Plain("separates")
	TypeNotMoved    = Args1[string]("type-not-moved") // JobType
	RoundRobin      = Plain("round-robin")            // the algorithm does not prefer any node
	BeingDeployed   = Plain("being-deployed")         // the job has an active deployment
	JobUnsettled    = Plain("job-unsettled")          // an instance is unhealthy or running an older version
	JobWrongCount   = Plain("job-wrong-count")        // the job is not at its desired count
	StopFirst       = Plain("stop-first")             // the task's migration order is stop-first
	UsesVolumes     = Plain("uses-volumes")           // the instance uses volumes on its node
	UsesDevices     = Plain("uses-devices")           // the instance uses devices on its node
	NodeUnavailable = Plain("node-unavailable")       // the instance's node is ineligible or not ready
)

// Reason codes that describe when a periodic or parameterized job will run.
const (
	DispatchOnly = Args1[string]("dispatch-only") // job
	NeverRuns    = Plain("never-runs")            // the schedule has no future launch times
	FirstRun     = Args1[string]("first-run")     // time in the job's time zone
)

// Why an update stops an old instance before it starts the new one.
const (
	OrderJobType     = Args1[string]("order-job-type")     // job type
	OrderSet         = Args1[string]("order-set")          // block that sets the order
	OrderVolume      = Args1[string]("order-volume")       // volume
	OrderStaticPort  = Args1[int]("order-static-port")     // port
	OrderHostNetwork = Args1[string]("order-host-network") // driver
	OrderAddress     = Plain("order-address")
	OrderDevices     = Plain("order-devices")
	OrderNoReplace   = Plain("order-no-replace")
	OrderNoRoom      = Plain("order-no-room")
	OrderRoomNeeded  = Args1[string]("order-room-needed") // task that needs the resources
)

// Why a node is marked as down.
const (
	// The connection to the node was lost, and other agents cannot reach it either.
	AgentFailed    = Plain("agent-failed")
	NodeRemoved    = Plain("node-removed")
	ConnectionLost = Args1[time.Duration]("connection-lost") // time since the connection was lost
	NoConnection   = Args1[time.Duration]("no-connection")   // time without a reported connection
)

// Reasons about shared directories. The first argument is the directory.
const (
	SharedMissing   = Args1[string]("shared-missing")
	SharedDenied    = Args1[string]("shared-denied")
	SharedUnmounted = Args1[string]("shared-unmounted")
	SharedReadOnly  = Args1[string]("shared-read-only")
	OrderShared     = Args1[string]("order-shared")
	WriteLocked     = Args2[string, string]("write-locked")        // node
	OtherWriter     = Args2[string, string]("other-writer")        // job
	LostWriter      = Args3[string, string, string]("lost-writer") // directory, node, what selects it
)
